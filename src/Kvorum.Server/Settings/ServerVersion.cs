using System.Reflection;

namespace Kvorum.Server.Settings;

/// <summary>The version this server reports.</summary>
internal static class ServerVersion
{
    private static readonly string Full =
        typeof(ServerVersion).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?
            .InformationalVersion ?? "0.0.0-dev";

    /// <summary>
    /// The version, such as "1.2.0" for a release, or "1.2.0-dev" for any development build before it.
    /// </summary>
    public static string Text { get; } = Shorten(Full);

    /// <summary>The version with its build time and commit; null if it has neither.</summary>
    public static string? Build { get; } = Full == Text ? null : Full;

    /// <summary>
    /// Removes the build time and commit hash from a development version, so that it fits in a table column.
    /// </summary>
    public static string Shorten(string version) =>
        version.Split("-dev.") is [var release, _] ? $"{release}-dev" : version.Split('+')[0];
}
