namespace Kvorum.Deploy.Tests;

/// <summary>The package's maintainer scripts under dpkg. Only systemd's version is simulated.</summary>
[Trait("Campaign", "sample")]
public sealed class DebianScriptTests
{
    private const string Folder = "/etc/systemd/system/kvorum.service.d";

    /// <summary>An installation with the drop-in that the package of 0.9 added.</summary>
    private const string WithDropIn =
        $"systemd 257; dpkg -i 1.deb; mkdir -p {Folder}; echo kept > {Folder}/10-show-limits.conf";

    [Theory]
    [InlineData($"{WithDropIn}; dpkg -i 2.deb")]
    [InlineData($"{WithDropIn}; dpkg -r kvorum; dpkg -i 2.deb")]
    [InlineData($"{WithDropIn}; mkdir /var/lib/kvorum; dpkg -P kvorum; dpkg -i 2.deb")]
    public async Task An_existing_drop_in_stays(string commands) =>
        Assert.Equal("kept", (await DropInsAfterAsync(commands)).Trim());

    [Theory]
    [InlineData("systemd 257; dpkg -i 1.deb; getent passwd kvorum; dpkg -i 2.deb")]
    [InlineData($"{WithDropIn}; dpkg -P kvorum")]
    public async Task A_new_installation_and_a_purged_machine_without_data_have_none(string commands) =>
        Assert.Equal("", await DropInsAfterAsync(commands));

    [Fact]
    public Task Only_root_and_the_service_read_the_settings_and_an_upgrade_keeps_the_operators_choice() =>
        DropInsAfterAsync("""
            systemd 257; file=/etc/kvorum/kvorum.json
            dpkg -i 1.deb; test $(stat -c %U:%G:%a $file) = root:kvorum:640
            chgrp daemon $file; dpkg -i 2.deb; test $(stat -c %G:%a $file) = daemon:640
            rm $file; dpkg -i 2.deb
            """);

    private static async Task<string> DropInsAfterAsync(string commands)
    {
        Tool.Require("dpkg", "Debian package dpkg");
        using var sandbox = Sandbox.Start(new Dictionary<string, string>());
        var (code, output) = await sandbox.RunAsync($"tests/Kvorum.Deploy.Tests/package.sh '{commands}'");
        Assert.True(code == 0, output);
        return output;
    }
}
