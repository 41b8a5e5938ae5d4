using Kvorum.Server.Input;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// The rules for an embedded node's default data directory. It lies under the content root, which a deployment
/// replaces, so a new node uses it only in development.
/// </summary>
internal static class DefaultDirectory
{
    private const string FolderName = "kvorum-data";

    /// <param name="root">The content root.</param>
    public static string Of(string root, string name) => Path.Combine(root, FolderName, name);

    /// <returns>Why the node must not start without data in its directory; null if it may, or has data.</returns>
    public static string? FindRefusal(KvorumOptions options, ServerOptions settings, IHostEnvironment environment)
    {
        if (HasData(settings.DataPath))
        {
            return null;
        }

        var former = Of(environment.ContentRootPath, settings.Name);
        if (HasData(former))
        {
            return $"KvorumOptions.DataPath: expected this node's data in {UserInputText.Quote(settings.DataPath)}, "
                + $"found it in the default directory {UserInputText.Quote(former)}; nothing was changed. Move that "
                + "directory to the new path, or delete it to start without its data.";
        }

        return string.IsNullOrEmpty(options.DataPath) && !environment.IsDevelopment()
            ? "KvorumOptions.DataPath: expected a persistent directory for this new node, found none. The default "
                + "lies in the application's folder, which a deployment replaces, so it is only for the Development "
                + $"environment, and this is {environment.EnvironmentName}. Set DataPath."
            : null;
    }

    /// <summary>Keeps a new default directory out of version control, from where it could be deployed.</summary>
    public static void HideFromGit(string root, ServerOptions settings)
    {
        var file = Path.Combine(root, FolderName, ".gitignore");
        if (settings.DataPath != Of(root, settings.Name) || File.Exists(file))
        {
            return;
        }

        try
        {
            File.WriteAllText(file, "*\n");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Only the node's own directory has to be writable.
        }
    }

    /// <summary>A log counts too, so that a node whose other files are damaged is not taken for a new one.</summary>
    private static bool HasData(string path) =>
        DataPathCheck.HoldsNode(path) || Directory.Exists(Path.Combine(path, "wal"));
}
