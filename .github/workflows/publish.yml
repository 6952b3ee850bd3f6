# Publishes to JSR when a version tag is pushed and both tiers of tests pass. A manual run stops after the dry run.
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
