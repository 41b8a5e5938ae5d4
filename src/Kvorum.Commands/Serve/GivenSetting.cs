namespace Kvorum.Commands.Serve;

/// <summary>Where the value of a setting came from.</summary>
internal enum SettingOrigin
{
    Default,
    Derived,
    File,
    Variable,
    Flag,
}

/// <summary>A setting's unparsed text, and where it came from.</summary>
/// <param name="Location">
/// The name of the environment variable, or the file's name in the form used in messages.
/// </param>
internal sealed record GivenSetting(string Text, SettingOrigin Origin, string? Location = null)
{
    /// <summary>
    /// Whether the value comes from a configuration file in etcd's format. Such a value is adapted if Kvorum would
    /// otherwise reject it, for example a number that is out of range.
    /// </summary>
    public bool IsFromEtcdFile { get; init; }

    /// <summary>The value's origin for messages, such as "from environment KVORUM_NAME".</summary>
    public string Source => Origin switch
    {
        SettingOrigin.Flag => "from the command line",
        SettingOrigin.Variable => $"from environment {Location}",
        SettingOrigin.File => $"from file {Location}",
        SettingOrigin.Derived => $"derived from the nodes in {Location}",
        _ => "default",
    };
}
