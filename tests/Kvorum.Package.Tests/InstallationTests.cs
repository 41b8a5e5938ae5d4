namespace Kvorum.Package.Tests;

/// <summary>A user who has only the files of a release installs them and starts the README's tour.</summary>
[Trait("Campaign", "sample")]
public sealed class InstallationTests
{
    [Fact]
    public async Task The_tool_and_the_client_use_a_cluster_from_the_Debian_package()
    {
        using var files = Open();
        await files.InstallAndTourAsync(ReleaseFiles.DebianProgram);
    }

    /// <summary>The notices are an independent list: MSBuild writes them from the files that it publishes.</summary>
    [Fact]
    public async Task The_bill_of_materials_lists_the_packages_of_the_notices_with_their_versions()
    {
        using var files = Open();
        var notices = await files.RunAsync("""
            dpkg-deb -x release/*.deb deb
            grep -xE '[A-Za-z0-9.-]+ [0-9]+\.[0-9]+\.[0-9.]+' deb/usr/share/doc/kvorum/THIRD-PARTY-NOTICES.txt
            """);
        var bill = await files.RunAsync("""
            jq -r '.components[] | .name + " " + .version' release/*-linux-$(dpkg --print-architecture).cdx.json
            """);

        Assert.Contains("Microsoft.NETCore.App.Runtime", notices);
        Assert.Contains("RocksDB", notices);
        Assert.Empty(notices.Split('\n').Except(bill.Split('\n')));
    }

    [Fact]
    public async Task Every_file_has_the_version_of_the_notes_which_report_on_advisories()
    {
        using var files = Open();

        Assert.StartsWith(Repository.DevelopmentVersion.Split('-')[0], await files.ReadVersionAsync());
        Assert.Matches(
            "\n(No advisory applied|Advisories apply|Advisories were NOT CHECKED)",
            await files.RunAsync("cat release/RELEASE-NOTES.md"));
    }

    private static ReleaseFiles Open()
    {
        var folder = Environment.GetEnvironmentVariable("KVORUM_TEST_RELEASE");
        Assert.SkipWhen(folder is null, "KVORUM_TEST_RELEASE does not name the output of eng/release.sh.");
        return new ReleaseFiles(folder);
    }
}
