namespace Kvorum.Deploy.Tests;

/// <summary>The package's maintainer scripts under dpkg. Only systemd's version is simulated.</summary>
[Trait("Campaign", "sample")]
public sealed class DebianScriptTests
{
    private const string Data = "/var/lib/kvorum";

    [Theory]
    [InlineData("systemd 254; dpkg -i 1.deb")]
    [InlineData("systemd 257; dpkg -i 1.deb; dpkg -i 2.deb")]
    [InlineData("systemd 257; dpkg -i 1.deb; dpkg -r kvorum; dpkg -i 2.deb")]
    [InlineData($"systemd 257; dpkg -i 1.deb; mkdir {Data}; dpkg -P kvorum; dpkg -i 2.deb")]
    [InlineData($"systemd 257; mkdir -p {Data}/lost+found; dpkg -i 1.deb")]
    [InlineData("systemd 257; useradd --system kvorum; dpkg -i 1.deb")]
    public async Task A_new_node_gets_the_drop_in_of_the_guide(string commands)
    {
        var guide = Repository.Read("docs/guide/deploy.md").Split("```ini\n")[1].Split("\n```")[0];

        Assert.Contains("MemoryPressureWatch=skip", guide, StringComparison.Ordinal);
        Assert.EndsWith(guide, await DropInsAfterAsync(commands), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("systemd 253; dpkg -i 1.deb")]
    [InlineData("rm -f /usr/bin/systemctl; dpkg -i 1.deb")]
    [InlineData("systemd 252; dpkg -i 1.deb; systemd 257; dpkg -i 2.deb")]
    [InlineData($"systemd 252; dpkg -i 1.deb; mkdir {Data}; dpkg -P kvorum; systemd 257; dpkg -i 2.deb")]
    [InlineData($"systemd 257; mkdir {Data}; touch {Data}/member.json; dpkg -i 1.deb")]
    [InlineData("systemd 257; dpkg -i 1.deb; dpkg -P kvorum")]
    public async Task An_existing_node_an_older_systemd_and_a_purged_machine_without_data_have_none(string commands) =>
        Assert.Equal("", await DropInsAfterAsync(commands));

    private static async Task<string> DropInsAfterAsync(string commands)
    {
        Tool.Require("dpkg", "Debian package dpkg");
        using var sandbox = Sandbox.Start(new Dictionary<string, string>());
        var (code, output) = await sandbox.RunAsync($"tests/Kvorum.Deploy.Tests/package.sh '{commands}'");
        Assert.True(code == 0, output);
        return output;
    }
}
