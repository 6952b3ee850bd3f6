# Publishes to JSR, npm and the GitHub release when a version tag is pushed and both tiers of tests pass.
# A manual run checks and builds, but publishes nothing.
name: Publish
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml
  release-test:
    uses: ./.github/workflows/test.yml
    with:
      release: true
  jsr:
    needs: [test, release-test]
    runs-on: ubuntu-latest
    permissions:
      contents: read
      id-token: write # JSR authenticates the linked repository with OIDC
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: 2.9.6
      - name: Check that the tag matches the version in deno.json
        if: github.event_name == 'push'
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version deno.json)"
      - run: deno install --frozen
      - name: Check the code and dry-run the publication
        run: deno task check
      - if: github.event_name == 'push'
        run: deno task publish
  npm:
    needs: jsr # which checks the tag
    runs-on: ubuntu-latest
    permissions:
      contents: write # to create the release
      id-token: write # npm authenticates a trusted publisher with OIDC
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          registry-url: https://registry.npmjs.org
      - name: Name the repository, which npm compares with the publisher
        run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm run package
      - name: Attach the package to the GitHub release
        if: github.event_name == 'push'
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          case "$GITHUB_REF_NAME" in *-*) prerelease=true ;; *) prerelease=false ;; esac
          gh release view "$GITHUB_REF_NAME" ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes --prerelease="$prerelease"
          gh release upload "$GITHUB_REF_NAME" ./owed-*.tar.gz --clobber
      # Last, because it is the one step that cannot be repeated.
      - if: github.event_name == 'push'
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          case "$GITHUB_REF_NAME" in *-*) channel=next ;; *) channel=latest ;; esac
          npm publish ./owed-*.tar.gz --access public --tag "$channel"
