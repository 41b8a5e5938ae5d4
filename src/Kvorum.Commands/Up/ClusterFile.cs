using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Up;

/// <summary>The cluster.json file, from which 'up' resumes a cluster with the same nodes, ports and token.</summary>
/// <param name="Token">
/// The cluster token. It is random for each directory, so that nodes of different clusters never accept each other as
/// peers.
/// </param>
internal sealed record ClusterFile(int Nodes, int Port, string Token)
{
    public const string Name = "cluster.json";

    public const int PortDefault = 2379;

    public const int NodesMax = 9;

    /// <summary>
    /// The highest allowed --port. It leaves space for the maximum number of nodes, whose client ports are 10 apart,
    /// each followed by a peer port.
    /// </summary>
    public const int PortMax = 65_535 - ((NodesMax - 1) * 10) - 1;

    private const int NodesDefault = 3;
    private const int TokenBytes = 8;
    private const int FormatVersion = 1;

    /// <summary>Whether the cluster was created with --secure.</summary>
    public bool IsSecure { get; init; }

    /// <summary>
    /// Reads the file or, on the first start, creates its content in memory for <see cref="SaveIfNew"/>.
    /// </summary>
    /// <exception cref="UsageException">The options conflict with the existing cluster.</exception>
    public static ClusterFile LoadOrCreate(UpSettings settings)
    {
        var path = Path.Combine(settings.DataDir, Name);
        if (!File.Exists(path))
        {
            var token = $"up-{Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(TokenBytes))}";
            return new ClusterFile(settings.Nodes ?? NodesDefault, settings.Port ?? PortDefault, token)
            {
                IsSecure = settings.IsSecure,
            };
        }

        var found = Load(path);
        RequireUnchanged("--nodes", settings.Nodes, found.Nodes, path);
        RequireUnchanged("--port", settings.Port, found.Port, path);
        return found.IsSecure || !settings.IsSecure ? found : throw new UsageException(
            $"--secure: the existing cluster in '{path}' has no TLS. Use another --data-dir, or omit --secure and run "
            + "'kvorum auth enable'.");
    }

    private static void RequireUnchanged(string flag, int? asked, int found, string path)
    {
        if (asked is not null && asked != found)
        {
            throw new UsageException(
                $"{flag}: expected {found} (from the existing cluster in '{path}'), found '{asked}'. Omit {flag} to "
                + "resume that cluster, or use another --data-dir.");
        }
    }

    private static ClusterFile Load(string path)
    {
        try
        {
            using var document = SavedText.ParseJson(SavedText.ReadBytes(path, SavedText.JsonBytesMax));
            var root = document.RootElement;
            var format = Number(root, "format", int.MaxValue);
            return format == FormatVersion
                ? new ClusterFile(
                    Number(root, "nodes", NodesMax),
                    Number(root, "port", PortMax),
                    Text(root, "token"))
                { IsSecure = root.TryGetProperty("secure", out var secure) && secure.GetBoolean() }
                : throw new FormatException($"expected format {FormatVersion}, found {format}");
        }
        catch (Exception e) when (e is InvalidOperationException or FormatException)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                    $"kvorum up: cannot read '{path}': {e.Message}. Restore it, or use another --data-dir.");
        }
    }

    private static string Text(JsonElement root, string name) =>
        root.TryGetProperty(name, out var value) && value.ToString() is { Length: > 0 } text
            ? text
            : throw new FormatException($"expected a value for \"{name}\", found none");

    private static int Number(JsonElement root, string name, int max) =>
        int.TryParse(Text(root, name), CultureInfo.InvariantCulture, out var number) && number >= 1 && number <= max
            ? number
            : throw new FormatException(
                $"expected \"{name}\" from 1 to {max}, found {UserInputText.Quote(Text(root, name))}");

    /// <summary>
    /// Writes the file unless it exists. Call it only after the startup checks have passed, because the saved node
    /// count and port cannot be changed later.
    /// </summary>
    public void SaveIfNew(string directory)
    {
        var path = Path.Combine(directory, Name);
        if (File.Exists(path))
        {
            return;
        }

        var json = new JsonObject { ["format"] = FormatVersion, ["nodes"] = Nodes, ["port"] = Port, ["token"] = Token };
        json.WithOptional("secure", IsSecure ? true : null);

        // The file must be durable before a node stores the token, because that node refuses any other.
        NewFile.Write(path, OutputFormat.Document(json));
    }
}
