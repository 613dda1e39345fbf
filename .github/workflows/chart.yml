name: Chart

on:
  workflow_call:
    inputs:
      version:
        description: the chart's version, and the tag of the image that it runs
        type: string
        required: true
  workflow_dispatch:
    inputs:
      commit:
        description: all 40 digits; by default, the newest commit of the branch
      version:
        description: by default, the version of the commit

permissions: {}

jobs:
  chart:
    name: package, push and sign
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      packages: write
      id-token: write # signs the chart as this workflow, without a key
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ inputs.commit }}
          persist-credentials: false
      - uses: docker/login-action@4907a6ddec9925e35a0a9e82d7399ccc52663121 # v4.1.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - name: Publish the chart with this repository's image as its default
        run: |
          version=$(python3 scripts/version.py)
          semantic=${version/.dev/-dev.}
          export IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}"
          charts="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
          yq --inplace '.image.repository = strenv(IMAGE)' deploy/chart/values.yaml
          helm package deploy/chart --version "$semantic" --app-version "$version"
          helm push "tidings-$semantic.tgz" "oci://$charts" 2>&1 | tee pushed
          cosign sign --yes "$charts/tidings@$(sed -n 's/^Digest: //p' pushed)"
        env:
          BUILD_VERSION: ${{ inputs.version }}
