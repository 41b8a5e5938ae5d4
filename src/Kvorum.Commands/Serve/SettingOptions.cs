using System.Collections;
using System.CommandLine;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Adds a node's settings to a command as flags, and merges them with the settings file and the environment.
/// </summary>
internal sealed class SettingOptions
{
    private readonly Option<string?>[] _options;

    /// <param name="isShown">Whether --help shows a setting. Hidden ones are still accepted.</param>
    public SettingOptions(Command command, Func<Setting, bool> isShown)
    {
        var configFile = new Option<string?>($"--{ServeSettingsTable.ConfigFile}")
        {
            Description = "A file of settings in JSON or YAML, for one node or a whole cluster.",
            HelpName = "FILE",
        };
        var ofEtcd = EtcdFlagTable.All.Select(flag => flag.Name)
            .Except([ServeSettingsTable.ConfigFile, .. ServeSettingsTable.All.Select(setting => setting.Name)])
            .Select(name => Hidden(
                name, EtcdFlagTable.IsSwitch(name) ? ArgumentArity.ZeroOrOne : ArgumentArity.ExactlyOne));
        _options =
        [
            .. ofEtcd, .. ServeSettingsTable.All.Select(setting => ToOption(setting, isShown(setting))), configFile,
            Hidden(EtcdCommandLine.AsEtcd, ArgumentArity.Zero),
        ];
        foreach (var option in _options)
        {
            command.Add(option);
        }
    }

    /// <exception cref="UsageException">Settings are invalid. The message has one line for each.</exception>
    public ServeSettings Read(ParseResult parsed, ICollection<string> warnings, bool readsEtcdVariables = true) =>
        ReadWithSources(parsed, warnings, readsEtcdVariables).Settings;

    /// <exception cref="UsageException">Settings are invalid. The message has one line for each.</exception>
    public (ServeSettings Settings, IReadOnlyDictionary<string, GivenSetting> Given) ReadWithSources(
        ParseResult parsed, ICollection<string> warnings, bool readsEtcdVariables = true, bool isReview = false)
    {
        var flags = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var option in _options)
        {
            if (parsed.GetResult(option) is { Implicit: false })
            {
                // A switch without a value is true.
                flags[option.Name.TrimStart('-')] = parsed.GetValue(option) ?? "true";
            }
        }

        return ServeSettingsReader.ReadWithSources(
            flags, EnvironmentVariables(readsEtcdVariables), warnings, isReview);
    }

    private static Option<string?> Hidden(string name, ArgumentArity arity) =>
        new($"--{name}") { Arity = arity, Hidden = true };

    private static Option<string?> ToOption(Setting setting, bool isShown) => new(setting.Flag)
    {
        Description = $"{setting.Summary} [default: {setting.DefaultText}]",
        HelpName = setting.ValueName,
        Arity = setting.IsSwitch ? ArgumentArity.ZeroOrOne : ArgumentArity.ExactlyOne,
        Hidden = !isShown,
    };

    private static Dictionary<string, string> EnvironmentVariables(bool includesEtcd)
    {
        var variables = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (DictionaryEntry variable in Environment.GetEnvironmentVariables())
        {
            var name = (string)variable.Key;
            if (includesEtcd || !name.StartsWith(EtcdEnvironment.Prefix, StringComparison.Ordinal))
            {
                variables[name] = (string?)variable.Value ?? "";
            }
        }

        return variables;
    }
}
