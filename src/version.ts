/** The package version. Must match the manifests. */
export const VERSION = "0.10.0";
