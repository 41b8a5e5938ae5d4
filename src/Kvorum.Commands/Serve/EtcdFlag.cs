using Kvorum.Server.Input;

namespace Kvorum.Commands.Serve;

/// <summary>What Kvorum does with a flag of etcd.</summary>
internal enum Treatment
{
    Honored,

    /// <summary>
    /// The flag is accepted with a warning. Never use this if ignoring the flag could lose data or split a cluster.
    /// </summary>
    Ignored,

    Refused,
}

/// <summary>
/// A group of etcd flags that Kvorum treats alike. Each group is one row of <see cref="EtcdFlagTable"/> and of the
/// manual.
/// </summary>
/// <param name="Flags">
/// The flag names, separated by spaces. An ignored or refused flag ends in '=' if it takes a value.
/// </param>
/// <param name="Note">
/// The reason or alternative for an unsupported flag, or how an honored flag differs from etcd's.
/// </param>
internal sealed record EtcdFlagRow(Treatment Treatment, string Flags, string Note = "")
{
    /// <summary>Marks a flag that etcd accepts both with and without "experimental-".</summary>
    public const string EitherPrefix = "[experimental-]";

    private static readonly string[] Prefixes = ["", "experimental-"];

    /// <summary>The Kvorum setting that these flags map to; null if it has the same name as the flag.</summary>
    public string? Setting { get; init; }

    /// <summary>The value that matches Kvorum's own behaviour, and is therefore accepted silently.</summary>
    public string? Unless { get; init; }

    /// <summary>
    /// Whether etcd uses these flags only on a member's first start. They are refused on a first start, where ignoring
    /// them would split the cluster, and only cause a warning later.
    /// </summary>
    public bool IsForFirstStart { get; init; }

    public IEnumerable<EtcdFlag> Expand() =>
        from flag in Flags.Split(' ')
        let parts = flag.Replace(EitherPrefix, "", StringComparison.Ordinal).Split('=')
        from prefix in Prefixes.Take(flag.StartsWith(EitherPrefix, StringComparison.Ordinal) ? 2 : 1)
        select new EtcdFlag(prefix + parts[0], Setting ?? parts[0], HasValue: parts.Length > 1, this);
}

/// <summary>One flag of etcd.</summary>
/// <param name="Key">The setting's canonical name, shared by all of its aliases.</param>
/// <param name="HasValue">
/// Whether an ignored or refused flag takes a value. For an honored flag, its setting decides.
/// </param>
internal sealed record EtcdFlag(string Name, string Key, bool HasValue, EtcdFlagRow Row)
{
    public string Variable => $"ETCD_{Name.Replace('-', '_').ToUpperInvariant()}";

    /// <summary>Adds a warning or an error for a flag that Kvorum does not honor.</summary>
    /// <param name="isIdle">True if etcd would also ignore the flag. It then causes a warning, not an error.</param>
    public void ReportUnsupported(
        GivenSetting value, bool isIdle, ICollection<string> warnings, ICollection<string> errors)
    {
        var text = UserInputText.Clean(value.Text);
        try
        {
            if (text.Length == 0 || Canonical(text) == Row.Unless)
            {
                return;
            }
        }
        catch (FormatException) when (value.IsFromEtcdFile && Row.Treatment is Treatment.Ignored)
        {
            // The flag is in etcd's configuration file and Kvorum ignores it, so an invalid value is not an error. The
            // code below adds a warning.
        }
        catch (FormatException e)
        {
            errors.Add($"--{Name}: expected {e.Message}, found {SettingText.Shown(value.Text)} ({value.Source})");
            return;
        }

        if (isIdle || Row.Treatment is Treatment.Ignored)
        {
            warnings.Add($"--{Name} has no effect ({value.Source}). {Row.Note}");
        }
        else
        {
            var allowed = Row.Unless is null ? "" : $" unless it is {Row.Unless}";
            errors.Add($"--{Name}: not supported{allowed} ({value.Source}). {Row.Note}");
        }
    }

    /// <summary>
    /// Normalizes a Boolean flag's value to "true" or "false". The values of other flags are not validated, because a
    /// later etcd may accept more values.
    /// </summary>
    private string Canonical(string text) =>
        HasValue || Row == EtcdFlagTable.Obsolete ? text : SettingText.Boolean(text) ? "true" : "false";
}
