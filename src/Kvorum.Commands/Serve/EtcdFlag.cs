namespace Kvorum.Commands.Serve;

/// <summary>What Kvorum does with a flag of etcd.</summary>
internal enum Treatment
{
    Honored,

    /// <summary>Accepted with a warning. Never for a flag whose absence would lose data or split a cluster.</summary>
    Ignored,

    Refused,
}

/// <summary>Flags of etcd that are treated alike: one row of <see cref="EtcdFlagTable"/> and of the manual.</summary>
/// <param name="Flags">Separated by spaces. A flag that is not honored is a switch, or ends in '='.</param>
/// <param name="Note">Why, or what to use instead; for an honored flag, how it differs from etcd's.</param>
internal sealed record EtcdFlagRow(Treatment Treatment, string Flags, string Note = "")
{
    /// <summary>Before a name that etcd knows with and without this prefix.</summary>
    public const string EitherPrefix = "[experimental-]";

    private static readonly string[] Prefixes = ["", "experimental-"];

    /// <summary>The setting that honored flags stand for, if its name differs.</summary>
    public string? Setting { get; init; }

    /// <summary>The value that asks for what Kvorum does anyway.</summary>
    public string? Unless { get; init; }

    /// <summary>etcd ignores the flags once a member has data. Before that, ignoring them splits the cluster.</summary>
    public bool IsForFirstStart { get; init; }

    public IEnumerable<EtcdFlag> Expand() =>
        from flag in Flags.Split(' ')
        let parts = flag.Replace(EitherPrefix, "", StringComparison.Ordinal).Split('=')
        from prefix in Prefixes.Take(flag.StartsWith(EitherPrefix, StringComparison.Ordinal) ? 2 : 1)
        select new EtcdFlag(prefix + parts[0], Setting ?? parts[0], HasValue: parts.Length > 1, this);
}

/// <summary>One flag of etcd.</summary>
/// <param name="Key">The name under which its value is kept; the same for all names of a setting.</param>
/// <param name="HasValue">False for a switch, and for an honored flag, whose setting says it.</param>
internal sealed record EtcdFlag(string Name, string Key, bool HasValue, EtcdFlagRow Row)
{
    public string Variable => $"ETCD_{Name.Replace('-', '_').ToUpperInvariant()}";

    /// <summary>Reports a value of a flag that is not honored.</summary>
    /// <param name="isIdle">etcd would ignore it too, so it is not refused.</param>
    public void Judge(GivenSetting value, bool isIdle, ICollection<string> warnings, ICollection<string> errors)
    {
        var text = Server.TypedText.Clean(value.Text);
        try
        {
            if (text.Length == 0 || Canonical(text) == Row.Unless)
            {
                return;
            }
        }
        catch (FormatException) when (value.IsFromEtcdFile && Row.Treatment is Treatment.Ignored)
        {
            // The warning below is enough.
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

    /// <summary>A value without an effect is not checked: a later etcd may accept more than today's.</summary>
    private string Canonical(string text) =>
        HasValue || Row == EtcdFlagTable.Obsolete ? text : SettingText.Boolean(text) ? "true" : "false";
}
