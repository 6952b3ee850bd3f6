# Publishes a version tag to npm, JSR and a GitHub release, once the build and both tiers of tests have passed.
# Each destination is a job, so that "Re-run failed jobs" repeats nothing that succeeded.
# See docs/contributing/releasing.md.
# A manual run checks and builds, but publishes nothing.
name: Publish
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  DENO_VERSION: 2.9.9
  NPM_VERSION: 12.2.3 # `npm stage` needs 11.15 or later

jobs:
  test:
    uses: ./.github/workflows/test.yml
  release-test:
    uses: ./.github/workflows/test.yml
    with:
      release: true

  build:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag matches the version
        if: github.event_name == 'push'
        run: |
          for manifest in deno.json package.json; do
            if [ "$GITHUB_REF_NAME" != "v$(jq -r .version "$manifest")" ]; then
              echo "::error::The tag $GITHUB_REF_NAME does not match the version in $manifest"
              exit 1
            fi
          done
      - name: Check that the tag has no release yet
        if: github.event_name == 'push'
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if gh release view "$GITHUB_REF_NAME" --json url; then
            echo "::error::The tag $GITHUB_REF_NAME already has a release, so this run could not create it"
            exit 1
          fi
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
      - run: npm install --global "npm@$NPM_VERSION"
      - name: Check npm's credentials, which a dry run does not
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          if [ -n "$NODE_AUTH_TOKEN" ]; then
            npm whoami
          elif ! npm view @owed/outbox name; then
            echo "::error::Set the secret NPM_TOKEN: a trusted publisher needs an existing package"
            exit 1
          fi
      - uses: denoland/setup-deno@v2
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - run: deno install --frozen
      - run: deno task publish --dry-run
      - name: Name the repository, which npm compares with the provenance
        run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm run package
      - name: Dry-run the staging on npm
        run: |
          case "$(jq -r .version package.json)" in *-*) channel=next ;; *) channel=latest ;; esac
          npm stage publish ./owed-*.tar.gz --access public --tag "$channel" --dry-run
      - uses: actions/upload-artifact@v7
        with:
          name: package
          path: owed-*.tar.gz
          if-no-files-found: error
          overwrite: true

  # First, because a staged version can be rejected. Nobody can install it until a maintainer approves it.
  npm:
    if: github.event_name == 'push'
    needs: [test, release-test, build]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      id-token: write # for provenance, and to authenticate a trusted publisher
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: package
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
      - run: npm install --global "npm@$NPM_VERSION"
      - name: Stage the package
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          case "$GITHUB_REF_NAME" in *-*) channel=next ;; *) channel=latest ;; esac
          npm stage publish ./owed-*.tar.gz --access public --tag "$channel" --provenance

  # Permanent. A rerun skips a version that JSR already has.
  jsr:
    if: github.event_name == 'push'
    needs: npm
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: read
      id-token: write # JSR authenticates the linked repository with OIDC
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - run: deno install --frozen
      - run: deno task publish

  # Last, because an immutable release locks the tag, which must be free to move if JSR refuses the code.
  github-release:
    if: github.event_name == 'push'
    needs: jsr
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: package
      # One command, because an immutable release refuses a later upload. gh keeps it a draft until the upload ends.
      - name: Create the release with its archive
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          case "$GITHUB_REF_NAME" in *-*) prerelease=true ;; *) prerelease=false ;; esac
          gh release create "$GITHUB_REF_NAME" ./owed-*.tar.gz --verify-tag --generate-notes --prerelease="$prerelease"
