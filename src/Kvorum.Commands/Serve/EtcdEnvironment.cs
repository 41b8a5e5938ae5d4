using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Opening;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Reads the ETCD_* variables and ETCD_CONFIG_FILE, which have lower precedence than Kvorum's own settings.
/// </summary>
internal static class EtcdEnvironment
{
    public const string Prefix = "ETCD_";

    /// <summary>
    /// The variable that marks the data directory as only a default. The container image and the systemd unit set it to
    /// the same path as KVORUM_DATA_DIR. While the two are equal, a settings file or ETCD_DATA_DIR may override that
    /// path.
    /// </summary>
    public const string ImageDirectory = "KVORUM_IMAGE_DATA_DIR";

    /// <summary>The settings that determine a node's identity and data directory.</summary>
    private static readonly string[] Identity =
    [
        "name", "data-dir", "wal-dir", "initial-cluster", "initial-cluster-state", "initial-cluster-token",
        "force-new-cluster",
    ];

    /// <summary>
    /// Adds the settings from etcd's variables and file, unless <paramref name="own"/> already has them.
    /// </summary>
    public static void Merge(
        IReadOnlyDictionary<string, string> environment, Dictionary<string, GivenSetting> own, bool hasOwnFile,
        ICollection<string> warnings, List<string> errors)
    {
        var given = new Dictionary<string, GivenSetting>(StringComparer.Ordinal);
        foreach (var flag in EtcdFlagTable.All)
        {
            if (environment.TryGetValue(flag.Variable, out var text) && UserInputText.Clean(text).Length > 0)
            {
                given[flag.Key] = new GivenSetting(text, SettingOrigin.Variable, flag.Variable);
            }
        }

        if (given.Remove(ServeSettingsTable.ConfigFile, out var file) && !hasOwnFile)
        {
            var path = PathArgument.Read("ETCD_CONFIG_FILE", file.Text);
            new SettingsFile(path, isOfEtcd: true, warnings, errors).ReadInto(given, above: own);
        }

        // Report all unknown ETCD_* variables in one warning, because Kubernetes defines many of them for a service
        // named etcd.
        string[] unknown =
        [
            .. environment.Keys.Where(name => name.StartsWith(Prefix, StringComparison.Ordinal))
                .Except(EtcdFlagTable.All.Select(flag => flag.Variable)).Order(StringComparer.Ordinal),
        ];
        if (unknown.Length > 0)
        {
            warnings.Add($"unknown variables were ignored: {string.Join(", ", unknown.Select(UserInputText.Quote))}");
        }

        if (given.ContainsKey("data-dir"))
        {
            DropImageDirectory(environment, own);
        }

        KeepExistingNode(own, given, warnings, errors);
        foreach (var (key, value) in given)
        {
            own.TryAdd(key, value);
        }
    }

    /// <summary>
    /// Lets the settings file's data directory override the container image's default. If the default directory already
    /// holds a node, it is kept, with a warning.
    /// </summary>
    /// <param name="named">The data directory that Kvorum's own settings file names.</param>
    public static void PreferDirectoryOfFile(
        string named, IReadOnlyDictionary<string, string> environment, Dictionary<string, GivenSetting> own,
        ICollection<string> warnings)
    {
        if (DropImageDirectory(environment, own) is { } kept && kept != named.TrimEnd('/'))
        {
            warnings.Add(
                $"data-dir {UserInputText.Quote(named)} in the settings file is ignored, because {kept} holds a node; "
                + "stop the node and move that directory's contents");
        }
    }

    /// <summary>
    /// Ignores the node's name, directories and initial cluster settings if they are given only by flags or variables,
    /// and not by etcd's configuration file. This matches etcd, which ignores flags and variables when it has a
    /// configuration file.
    /// </summary>
    public static void KeepIdentityOfFile(
        Dictionary<string, GivenSetting> given, Dictionary<string, GivenSetting> file, ICollection<string> warnings) =>
        Ignore(
            given, [.. Identity.Where(key => given.ContainsKey(key) && !file.ContainsKey(key))],
            "the file alone names the node and its directories, as for etcd", warnings);

    /// <summary>
    /// Removes the data-dir setting if it is only the container image's default, so that a settings file or
    /// ETCD_DATA_DIR can choose the directory. The default is kept if that directory already contains a node's data.
    /// </summary>
    /// <returns>The default directory if it is kept because it holds a node; otherwise null.</returns>
    private static string? DropImageDirectory(
        IReadOnlyDictionary<string, string> environment, Dictionary<string, GivenSetting> own)
    {
        if (own.GetValueOrDefault("data-dir") is not { Origin: SettingOrigin.Variable, Text: var path }
            || path != environment.GetValueOrDefault(ImageDirectory))
        {
            return null;
        }

        if (DataPathCheck.HoldsNode(path))
        {
            return path;
        }

        own.Remove("data-dir");
        return null;
    }

    /// <summary>
    /// Protects an existing node from ETCD_* variables that are meant for an etcd server on the same machine. If
    /// Kvorum's own settings select a data directory that already holds a node, it ignores the variables that conflict
    /// with that node's identity.
    /// </summary>
    private static void KeepExistingNode(
        Dictionary<string, GivenSetting> own, Dictionary<string, GivenSetting> given, ICollection<string> warnings,
        List<string> errors)
    {
        string[] added = [.. Identity.Where(key => given.ContainsKey(key) && !own.ContainsKey(key))];
        if (added.Length == 0 || SettingsOf(own) is not { } alone || MetadataOf(alone) is not { } metadata
            || !Opens(alone, metadata))
        {
            return;
        }

        var merged = SettingsOf(new(own.Concat(added.Select(key => KeyValuePair.Create(key, given[key])))));
        var path = PathOf(alone);
        if (merged is null)
        {
            return;
        }

        if (PathOf(merged) == path && Opens(merged, metadata))
        {
            var isNamed = own.ContainsKey(EtcdCommandLine.AsEtcd)
                || (given.ContainsKey("data-dir") && SettingsOf(given) is { } theirs && PathOf(theirs) == path);
            added = isNamed ? [] : Array.FindAll(added, key => IsForAnotherNode(key, merged));
        }
        else if (PathOf(merged) != path && MetadataOf(merged) is { } other && Opens(merged, other))
        {
            errors.Add(
                $"--data-dir: both {UserInputText.Quote(path)} and {UserInputText.Quote(PathOf(merged))}, which the "
                + "ETCD_* variables select, hold a node. Choose one with --data-dir.");
            return;
        }

        Ignore(given, added, $"the node in {UserInputText.Quote(path)} keeps its identity and data", warnings);
    }

    /// <summary>
    /// Whether a setting from the ETCD_* variables is evidently intended for a different node than the one in this data
    /// directory. Call it only if the variables do not explicitly select this data directory.
    /// </summary>
    private static bool IsForAnotherNode(string key, ServeSettings merged) => key switch
    {
        "force-new-cluster" => true,
        "wal-dir" => !File.Exists(Path.Combine(PathOf(merged), WalDirectory.IdFileName)),
        "initial-cluster" => merged.Server.InitialCluster is [_, ..] all && all.All(one => one.Name != merged.Name),
        _ => false,
    };

    private static void Ignore(
        Dictionary<string, GivenSetting> given, string[] keys, string reason, ICollection<string> warnings)
    {
        if (keys.Length > 0)
        {
            warnings.Add(
                $"{reason}, so these were ignored: "
                + string.Join(", ", keys.Select(key => $"--{key} ({given[key].Source})")));
            Array.ForEach(keys, key => given.Remove(key));
        }
    }

    /// <summary>
    /// Parses only the settings listed in <c>Identity</c>, such as the name and data directory. Returns null if any is
    /// invalid; that error is reported later.
    /// </summary>
    private static ServeSettings? SettingsOf(Dictionary<string, GivenSetting> given)
    {
        var errors = new List<string>();
        var settings = ServeSettingsReader.Apply(new(given.Where(pair => Identity.Contains(pair.Key))), errors);
        return errors.Count == 0 ? settings : null;
    }

    private static string PathOf(ServeSettings settings) =>
        Path.TrimEndingDirectorySeparator(Path.GetFullPath(settings.DataDir ?? settings.DefaultDataDir));

    private static MemberMetadata? MetadataOf(ServeSettings settings) =>
        MemberMetadata.Load(MemberFolder.NodePathIn(PathOf(settings)));

    private static bool Opens(ServeSettings settings, MemberMetadata metadata) =>
        metadata.Name == settings.Name && (metadata.IsJoined || metadata.Token == settings.Server.InitialClusterToken);
}
