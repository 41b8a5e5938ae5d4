namespace Kvorum.Package.Tests;

[Trait("Campaign", "sample")]
public sealed class VersionTests
{
    [Fact]
    public async Task Clones_and_archives_of_a_commit_agree_and_every_change_gets_a_new_version()
    {
        using var folder = new TemporaryDirectory();
        var output = await Tool.RunAsync("bash", folder.Path, "-ec", """
            export GIT_CONFIG_GLOBAL=/dev/null GIT_COMMITTER_DATE=2026-01-02T04:04:05+01:00 TZ=Asia/Tokyo
            git init -q 'a b' && cd 'a b' && mkdir eng src proto docs && touch README.md docs/a.md
            cp "$0"/{.gitattributes,Directory.*} . && cp "$0"/eng/{version.*,SourceVersion.cs} eng
            touch src/a.cs proto/a.proto
            sed -i 's|<VersionPrefix>.*<|<VersionPrefix>7.8.9<|' Directory.Build.props
            git add . && git -c user.name=test -c user.email= commit -qm first
            git rev-parse --short=7 HEAD
            eng/version.sh
            git clone -q --depth 1 "file://$PWD" ../shallow && ../shallow/eng/version.sh
            git archive --prefix=archive/ HEAD | tar -x && archive/eng/version.sh
            touch -d 2099-01-01T00:00:01Z archive/src/a.cs && archive/eng/version.sh
            for tag in v7.8.90 v7x8x9 v7.8.9-rc1 v7.8.9-rc.01; do git tag $tag; done && eng/version.sh
            git tag v7.8.9-rc.10 && git tag v7.8.9-rc.9 && eng/version.sh
            git tag v7.8.9 && eng/version.sh
            git archive --prefix=tagged/ HEAD | tar -x && tagged/eng/version.sh
            touch -d 2099-01-01T00:00:02Z src/new.cs && eng/version.sh
            rm -rf .git && eng/version.sh
            rm src/a.cs && eng/version.sh
            """, Repository.Root);

        var lines = output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        var (commit, edited) = ($"7.8.9-dev.20260102030405.g{lines[0]}", "7.8.9-dev.20990101000002.local");
        Assert.Equal(
            [
                commit, commit, commit, "7.8.9-dev.20990101000001.local", commit, "7.8.9-rc.10", "7.8.9", "7.8.9",
                edited, edited,
            ],
            lines[1..^1].Select(line => line.Contains("local") ? line.TrimEnd("0123456789".ToCharArray()) : line));
        Assert.Equal(lines[^3], lines[^2]);
        Assert.NotEqual(lines[^2], lines[^1]);
    }
}
