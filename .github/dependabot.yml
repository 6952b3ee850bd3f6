# At most three pull requests a month. These are updated by hand, and `deno task test:newest` tries their new releases:
# - The root package.json, because deno.lock and bun.lock must both change with it.
# - The ORMs, because a pull request does not run their tests.
# - better-sqlite3, so that it adds no pull request.
# - Deno, because Dependabot cannot change its version in the root Dockerfile's ARG or in the publish workflow.
version: 2

multi-ecosystem-groups:
  # A test requires the starter's image to have the Bun of tools/package.json.
  bun:
    schedule:
      interval: monthly

updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: npm
    directory: /tools/site
    schedule:
      interval: monthly
    groups:
      site:
        patterns: ["*"]
    ignore:
      - dependency-name: "*"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: npm
    directory: /tools
    multi-ecosystem-group: bun
    patterns: [bun]
    allow:
      - dependency-name: bun

  - package-ecosystem: docker
    directory: /examples/starter
    multi-ecosystem-group: bun
    patterns: [oven/bun]
    allow:
      - dependency-name: oven/bun
