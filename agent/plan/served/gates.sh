#!/bin/sh
# gates.sh VERSION...: prints gates.txt from Kubernetes' source. Run it when a minor version is added.
set -eu
cd /
source_of() { go mod download -json "$1" | jq -r '.Zip // error' | sed -E 's,cache/download/(.*)/@v/(.*)\.zip,\1@\2,'; }

for version in "$@"; do
  kubernetes=$(source_of "k8s.io/kubernetes@v$version")
  client=$(source_of "k8s.io/client-go@v0.${version#1.}")
  awk -v minor="$(echo "$version" | cut -d. -f2)" '
    function of(text) { split(text, parts, "."); return parts[2] + 0 }
    function note(name, stage, on, locked) { state[name] = tolower(stage) " " on " " (locked ? "locked" : "free") }

    FILENAME ~ /kube_features/ && /featuregate.Feature = "/ { value[$1] = $4; gsub(/"/, "", value[$1]) }
    FILENAME ~ /kube_features/ && /^var .*Dependencies/, /^}/ {
      sub(/\/\/.*/, ""); gsub(/featuregate.Feature\(|[a-z]+features\.|[(){}:,]/, " ")
      for (i = 2; i <= NF; i++) needs[$1] = needs[$1] (i > 2 ? "," : "") (($i in value) ? value[$i] : $i)
    }

    FILENAME !~ /yaml$/ || /^ *- / { # the item before is complete
      applies = ("version:" in spec) && of(spec["version:"]) <= minor && of(spec["minCompatibilityVersion:"]) < minor
      if (applies) note(name, spec["preRelease:"], spec["default:"], spec["lockToDefault:"] == "true")
      delete spec
    }
    FILENAME ~ /yaml$/ {
      gsub(/"/, ""); sub(/^ *-/, "")
      if ($1 == "name:") name = $2; else spec[$1] = $2
    }

    FILENAME ~ /known_features/ && /^\t[A-Za-z]+: +\{/ { name = $1; sub(/:/, "", name) }
    FILENAME ~ /known_features/ && match($0, /PreRelease: [A-Za-z]+/) {
      note(name, substr($0, RSTART + 12, RLENGTH - 12), /Default: true, Pre/ ? "true" : "false", /LockToDefault: true/)
    }

    END { for (name in state) print ((name in value) ? value[name] : name), state[name], (needs[name] != "" ? needs[name] : "-") "\t" minor }
  ' "$kubernetes/pkg/features/kube_features.go" "$kubernetes/test/compatibility_lifecycle/reference/versioned_feature_list.yaml" \
    "$client/features/known_features.go"
done | LC_ALL=C sort | awk -F '\t' '{of[$1] = of[$1] " " $2} END {for (gate in of) print gate of[gate]}' | LC_ALL=C sort
