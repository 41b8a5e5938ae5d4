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

/// <summary>The text of a setting, as given.</summary>
/// <param name="Location">The variable's name, or the file as messages show it.</param>
internal sealed record GivenSetting(string Text, SettingOrigin Origin, string? Location = null)
{
    /// <summary>
    /// Whether the value comes from an etcd configuration file, which may hold numbers that Kvorum would reject.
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
