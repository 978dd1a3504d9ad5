#!/usr/bin/env bash
# Makes the files in deploy/kubernetes from the chart, or writes them to the given directory.
set -euo pipefail
here=$(dirname "$0")
directory=${1:-$here/../kubernetes}

for file in nodes.yaml gate.yaml operator.yaml; do
    objects=$(helm template preau "$here/preau" --namespace preau --kube-version 1.28.0 \
        --values "$here/manifests.yaml" --show-only "templates/$file")
    {
        echo "# Copy this file and adapt it, as docs/src/how-to/containers.md says."
        echo "# In the repository, change the chart instead, and run deploy/helm/manifests.sh."
        # Versions of Helm differ in their empty lines between objects.
        sed -e '/^# Source: /d' -e '/^$/d' -e 's/ *$//' <<<"$objects"
    } >"$directory/$file"
done
