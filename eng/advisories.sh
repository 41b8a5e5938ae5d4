#!/usr/bin/env bash
# Checks NuGet packages against the security advisories of the user's package sources, with NuGet's audit.
# Usage: eng/advisories.sh FILE...    Each file is a bill of materials (*.cdx.json) or a packages.lock.json.
# Exits with 0 if no advisory applies, 3 if one does, and 4 if it could not check. Needs the .NET SDK and jq.
set -euo pipefail
: "${1:?expected a bill of materials or a lock file}"
export DOTNET_CLI_UI_LANGUAGE=en DOTNET_NOLOGO=1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# unchecked REASON
unchecked() {
  echo "Advisories were NOT CHECKED: $1"
  exit 4
}

# messages CODE_PATTERN    Prints NuGet's messages with these codes, each once.
messages() { grep -oP "\b$1: \K.*" restore.log | sed 's/ \[[^[]*\]$//' | sort -u; }

jq -s '[.[] | if .bomFormat then .components[] | select(.purl // "" | startswith("pkg:nuget/")) | {name, version}
  else .dependencies[] | to_entries[] | select(.value.resolved) | {name: .key, version: .value.resolved} end]
  | unique' "$@" > "$work/packages.json"
cd "$work"
count=$(jq length packages.json)
((count > 0)) || unchecked "the files name no NuGet package."

# NuGet audits only what a project references, and a project cannot reference a runtime pack. So an empty package
# stands in for each real one, in a private cache. A project can reference only one version of a package.
jq -r 'group_by(.name)[] | to_entries[] | "\(.key) \(.value.name) \(.value.version)"' packages.json > packages.txt
while read -r project name version; do
  [[ "$name $version" =~ ^[[:alnum:]][[:alnum:]._-]*\ [0-9][[:alnum:].-]*$ ]] ||
    unchecked "'$name $version' is not a package name with a version."
  folder=cache/${name,,}/${version,,}
  mkdir -p "$folder" "projects/$project"
  echo "<package><metadata><id>$name</id><version>$version</version></metadata></package>" > "$folder/${name,,}.nuspec"
  echo '{"version":2,"contentHash":"AA=="}' > "$folder/.nupkg.metadata"
  echo "<PackageReference Include='$name' Version='[$version]' />" >> "projects/$project/references"
done < packages.txt
for project in projects/*; do
  echo "<Project Sdk='Microsoft.NET.Sdk'><PropertyGroup><TargetFramework>net11.0</TargetFramework></PropertyGroup>
    <ItemGroup>$(cat "$project/references")</ItemGroup></Project>" > "$project/audit${project#*/}.csproj"
done
echo "<Solution>$(printf '<Project Path="%s" />' projects/*/*.csproj)</Solution>" > audit.slnx

# NuGet is silent about a package source that has no advisories, but warns about such an audit source (NU1905).
# The restore still refuses an HTTP source unless the user's own configuration allows it.
sources=$(dotnet nuget list source | jq -Rrs 'capture("\\d+\\. +(?<key>.*) \\[Enabled\\]\n +(?<url>https?://.*)"; "g")
  | @html "<add key=\"\(.key)\" value=\"\(.url)\" allowInsecureConnections=\"true\" />"')
[[ $sources ]] || unchecked "no package source is a server."
echo "<configuration><auditSources><clear />$sources</auditSources></configuration>" > nuget.config

code=0
dotnet restore --packages cache --no-http-cache --disable-build-servers -m:1 -v quiet -tl:off \
  -p:RestoreEnablePackagePruning=false -p:NuGetAudit=true -p:NuGetAuditLevel=low > restore.log || code=$?
if grep -q 'NU190[1-4]' restore.log; then
  printf 'Advisories apply to these packages:\n\n'
  messages 'NU190[1-4]' | sed 's/^/- /'
  exit 3
fi
if ((code != 0)) || grep -q NU1900 restore.log; then
  cat restore.log >&2
  unchecked "NuGet could not download the advisories."
fi
(($(messages NU1905 | wc -l) < $(wc -l <<< "$sources"))) || unchecked "no package source offers them."
echo "No advisory applied on $(date -u +%F). NuGet packages checked: $count."
