using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// Converts an application's <see cref="KvorumOptions"/> to server options, and validates them at startup.
/// </summary>
internal sealed class EmbeddedOptions(IHostEnvironment environment) : IValidateOptions<KvorumOptions>
{
    private const string NameAlone = "node";
    private static readonly Uri AnyPort = new("http://127.0.0.1:0");

    public ValidateOptionsResult Validate(string? name, KvorumOptions options)
    {
        if (ToolHost.IsBuild)
        {
            // Skip validation when a build-time OpenAPI generator runs the application. The options are not used then,
            // and may name files that exist only in production.
            return ValidateOptionsResult.Skip;
        }

        try
        {
            OptionCheck.Validate(Of(options, name ?? "", environment.ContentRootPath));
            return ValidateOptionsResult.Success;
        }
        catch (ArgumentException error)
        {
            var whose = string.IsNullOrEmpty(name) ? "" : $"AddKvorum(\"{name}\"): ";
            return ValidateOptionsResult.Fail(whose + OptionNames.InProperties(error.Message));
        }
    }

    /// <param name="key">The name given to AddKvorum; empty for none.</param>
    /// <param name="root">The base directory for relative paths.</param>
    /// <exception cref="ArgumentException">
    /// A setting, such as the node's name or peer URL, is missing or ambiguous.
    /// </exception>
    public static ServerOptions Of(KvorumOptions options, string key, string root)
    {
        var others = options.Members.Where(member => member.Key != (options.Name ?? NameAlone)).ToArray();
        var name = options.Name ?? (key.Length > 0 ? key : others.Length == 0 ? NameAlone : "");
        if (name.Length == 0)
        {
            throw new ArgumentException("--name: expected this node's name in --initial-cluster, found nothing.");
        }

        var peerUrl = PeerUrlOf(options, name);
        var dataPath = options.DataPath is { Length: > 0 } typed
            ? DataPathCheck.Resolve(typed, root)
            : options.DataPath is null ? DefaultDirectory.Of(root, name)
            : root;
        if (options.Server.Engine is null && Directory.Exists(Path.Combine(dataPath, "engine")))
        {
            throw new ArgumentException(
                $"--data-dir: expected a node with the memory engine, found one with RocksDB in '{dataPath}'. Add the "
                + "package Kvorum.RocksDb and call options.UseRocksDb().");
        }

        var server = options.Server;
        if (options.BackupPath is { } path)
        {
            server = server.With<BackupOptions>(
                backup => backup with { Path = BackupSettings.ResolvePath(path, root) });
        }

        if (options.Archive is { } location)
        {
            server = server.With<ArchivingOptions>(
                archive => archive with { Location = ArchiveSettings.Resolve(location, root) });
        }

        return server with
        {
            IsEmbedded = true,
            RenameFlags = OptionNames.InProperties,
            Name = name,
            DataPath = dataPath,
            ClusterScope = options.ClusterScope ?? "",
            AllowedOrigins = [.. options.AllowedOrigins],
            ListenClientUrls = [.. options.ClientUrls],
            AdvertiseClientUrls =
                [.. options.AdvertiseClientUrls.Count > 0 ? options.AdvertiseClientUrls : options.ClientUrls],
            ListenPeerUrls = [options.PeerListenUrl ?? peerUrl],
            InitialCluster =
            [
                new ClusterMember(name, peerUrl),
                .. options.Members.Where(member => member.Key != name)
                    .Select(member => new ClusterMember(member.Key, member.Value)),
            ],
            JoinUrls = [.. options.JoinUrls.Select(url => WithScheme(url, options))],
        };
    }

    /// <summary>Whether the options describe a single-node cluster in the default directory.</summary>
    /// <param name="key">The name given to AddKvorum; empty for none.</param>
    public static bool IsAloneByDefault(KvorumOptions options, string key) =>
        options is { DataPath: null, JoinUrls: [] }
        && options.Members.Keys.All(member => member == (options.Name ?? (key.Length > 0 ? key : NameAlone)));

    /// <summary>
    /// Adds a scheme to a URL that was configured as HOST:PORT. Configuration binding turns such text into either a
    /// relative URI, or a URI that has the host name as its scheme.
    /// </summary>
    private static Uri WithScheme(Uri url, KvorumOptions options)
    {
        var usesTls = options.ClientTls.CertificatePath is not null;
        var text = UserInputText.WithScheme(UserInputText.Clean(url.OriginalString), usesTls);
        return Uri.TryCreate(text, UriKind.Absolute, out var whole) ? whole : url;
    }

    private static Uri PeerUrlOf(KvorumOptions options, string name)
    {
        var named = options.Members.GetValueOrDefault(name);
        if (options.PeerUrl is { } own)
        {
            return named is null || named == own
                ? own
                : throw new ArgumentException(
                    $"--initial-advertise-peer-urls: expected {named}, the URL of {name} in --initial-cluster, found "
                    + $"{own}.");
        }

        var isFound = named is not null || (options.Members.Count == 0 && options.JoinUrls.Count == 0);
        return isFound
            ? named ?? AnyPort
            : throw new ArgumentException(
                "--initial-advertise-peer-urls: expected the URL where the other members reach this node, here or "
                + $"under {name} in --initial-cluster, found none.");
    }
}
