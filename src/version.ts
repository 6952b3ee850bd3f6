/** The package version. Must match the manifests. */
export const VERSION = "0.9.0";
