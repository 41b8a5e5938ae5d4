using Kvorum.Server;

namespace Kvorum.Cli.Serve;

/// <summary>The ETCD_* variables and ETCD_CONFIG_FILE, which rank below Kvorum's own sources.</summary>
internal static class EtcdEnvironment
{
    public const string Prefix = "ETCD_";

    /// <summary>The settings that decide which data a node opens, and as whom.</summary>
    private static readonly string[] Identity =
    [
        "name", "data-dir", "wal-dir", "initial-cluster", "initial-cluster-state", "initial-cluster-token",
        "force-new-cluster",
    ];

    /// <summary>Adds the settings that <paramref name="own"/> lacks.</summary>
    public static void Merge(
        IReadOnlyDictionary<string, string> environment, Dictionary<string, GivenSetting> own, bool hasOwnFile,
        ICollection<string> warnings, List<string> errors)
    {
        var given = new Dictionary<string, GivenSetting>(StringComparer.Ordinal);
        foreach (var flag in EtcdFlagTable.All)
        {
            if (environment.TryGetValue(flag.Variable, out var text) && TypedText.Clean(text).Length > 0)
            {
                given[flag.Key] = new GivenSetting(text, $"from environment {flag.Variable}");
            }
        }

        if (given.Remove(ServeSettingsTable.ConfigFile, out var file) && !hasOwnFile)
        {
            SettingsFile.Read(PathArgument.Read("ETCD_CONFIG_FILE", file.Text), given, errors);
        }

        // One line for all: Kubernetes defines many such variables for a service named etcd.
        string[] unknown =
        [
            .. environment.Keys.Where(name => name.StartsWith(Prefix, StringComparison.Ordinal))
                .Except(EtcdFlagTable.All.Select(flag => flag.Variable)).Order(StringComparer.Ordinal),
        ];
        if (unknown.Length > 0)
        {
            warnings.Add($"unknown variables were ignored: {string.Join(", ", unknown.Select(TypedText.Quote))}");
        }

        KeepExistingNode(own, given, warnings, errors);
        foreach (var (key, value) in given)
        {
            own.TryAdd(key, value);
        }
    }

    /// <summary>
    /// If Kvorum's own sources alone open a node, variables that describe another member are an etcd's on this machine.
    /// </summary>
    private static void KeepExistingNode(
        Dictionary<string, GivenSetting> own, Dictionary<string, GivenSetting> given, ICollection<string> warnings,
        List<string> errors)
    {
        string[] added = [.. Identity.Where(key => given.ContainsKey(key) && !own.ContainsKey(key))];
        if (added.Length == 0 || SettingsOf(own) is not { } alone || NoteOf(alone) is not { } note
            || !Opens(alone, note))
        {
            return;
        }

        var merged = SettingsOf(new(own.Concat(added.Select(key => KeyValuePair.Create(key, given[key])))));
        var path = PathOf(alone);
        if (merged is null || (PathOf(merged) == path && Opens(merged, note)))
        {
            return;
        }

        if (PathOf(merged) != path && NoteOf(merged) is { } other && Opens(merged, other))
        {
            errors.Add(
                $"--data-dir: both {TypedText.Quote(path)} and {TypedText.Quote(PathOf(merged))}, which the ETCD_* "
                + "variables select, hold a node. Choose one with --data-dir.");
            return;
        }

        warnings.Add(
            $"the node in {TypedText.Quote(path)} keeps its identity and data, so these were ignored: "
            + string.Join(", ", added.Select(key => $"--{key} ({given[key].Source})")));
        Array.ForEach(added, key => given.Remove(key));
    }

    /// <summary>Null if a value is wrong, which the caller reports.</summary>
    private static ServeSettings? SettingsOf(Dictionary<string, GivenSetting> given)
    {
        var errors = new List<string>();
        var settings = ServeSettingsReader.Apply(new(given.Where(pair => Identity.Contains(pair.Key))), errors);
        return errors.Count == 0 ? settings : null;
    }

    private static string PathOf(ServeSettings settings) =>
        Path.TrimEndingDirectorySeparator(Path.GetFullPath(settings.DataDir ?? settings.DefaultDataDir));

    private static MemberNote? NoteOf(ServeSettings settings) => MemberNote.Load(PathOf(settings));

    private static bool Opens(ServeSettings settings, MemberNote note) =>
        note.Name == settings.Name && (note.IsJoined || note.Token == settings.InitialClusterToken);
}
