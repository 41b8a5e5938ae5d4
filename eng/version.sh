#!/bin/sh
# Prints the version that 'dotnet pack' and 'dotnet publish' give this source tree; see SourceVersion.cs.
exec dotnet msbuild "$(dirname "$0")/version.proj" -t:SetVersionFromGit -getProperty:Version -nodeReuse:false
