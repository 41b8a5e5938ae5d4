namespace Kvorum.Package.Tests;

/// <summary>Runs commands in bash as a user with an empty home directory.</summary>
internal sealed class NewUser : IDisposable
{
    /// <summary>With the package cache and version that the clone was packed with, nothing compiles again.</summary>
    public static readonly string AsBuilt = Campaign.IsLong
        ? "env"
        : $"env -u NUGET_FALLBACK_PACKAGES NUGET_PACKAGES='{PackageFeed.UsersCache}' IsShipping=true";

    public TemporaryDirectory Home { get; } = new();

    public void Dispose() => Home.Dispose();

    public KvorumProcess Start(string folder, string script)
    {
        // The user's package sources stay, because a machine may have no others.
        var sources = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget/NuGet");
        var prelude = $"mkdir -p ~/.nuget; [ -d ~/.nuget/NuGet ] || cp -r '{sources}' ~/.nuget; cd '{folder}'";
        return KvorumProcess.Start("bash", ["-ec", $"{prelude}\n{script}"], new Dictionary<string, string>
        {
            ["HOME"] = Home.Path,
            ["DOTNET_CLI_HOME"] = Home.Path,
            ["PATH"] = $"{Home.At(".dotnet/tools")}:{Environment.GetEnvironmentVariable("PATH")}",
            ["NUGET_PACKAGES"] = Home.At(".nuget/packages"),
            ["NUGET_FALLBACK_PACKAGES"] = PackageFeed.UsersCache,
            ["DOTNET_TC_CallCounting"] = "1",
            ["DOTNET_NOLOGO"] = "1",
            ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1",
            ["DOTNET_GENERATE_ASPNET_CERTIFICATE"] = "false",
            ["MSBUILDDISABLENODEREUSE"] = "1",
            ["KVORUM_WAL_SEGMENT_BYTES"] = "4MiB",
        });
    }

    public async Task<string> RunAsync(string folder, string script)
    {
        using var shell = Start(folder, script.Replace("dotnet pack ", $"{AsBuilt} dotnet pack "));
        Assert.True(await shell.WaitForExitAsync(Tool.Limit) == 0, $"{script}\n{shell.Output}\n{shell.Errors}");
        return shell.Output;
    }
}
