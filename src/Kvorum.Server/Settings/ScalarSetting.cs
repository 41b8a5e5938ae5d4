namespace Kvorum.Server.Settings;

internal enum ScalarKind
{
    Count,
    Bytes,
    Duration,
    Switch,
}

/// <summary>
/// Describes a numeric or boolean setting of <see cref="ServerOptions"/>: its flag, help text and range. The default is
/// the property's initial value.
/// </summary>
/// <param name="Name">The flag's name, without the leading dashes.</param>
/// <param name="Min">The lowest allowed value. For a duration, this and <c>Max</c> are in milliseconds.</param>
/// <param name="Get">
/// Reads the property as a number: <c>TimeSpan</c> ticks for a duration, and 0 or 1 for a Boolean.
/// </param>
internal sealed record ScalarSetting(
    ScalarKind Kind, string Name, string Summary, long Min, long Max, Func<ServerOptions, long> Get,
    Func<ServerOptions, long, ServerOptions> Set)
{
    /// <summary>The value's placeholder in --help; null for the default of its kind.</summary>
    public string? ValueName { get; init; }

    /// <summary>
    /// Whether the setting's range is enforced only on the command line, because existing programs may set values
    /// outside it in code. If <see cref="Min"/> is positive, values set in code must still be positive.
    /// </summary>
    public bool IsLenient { get; init; }

    public static ScalarSetting Count(
        string name, string summary, long min, long max, Func<ServerOptions, long> get,
        Func<ServerOptions, long, ServerOptions> set) => new(ScalarKind.Count, name, summary, min, max, get, set);

    public static ScalarSetting Bytes(
        string name, string summary, long min, long max, Func<ServerOptions, long> get,
        Func<ServerOptions, long, ServerOptions> set) => new(ScalarKind.Bytes, name, summary, min, max, get, set);

    public static ScalarSetting Duration(
        string name, string summary, long millisecondsMin, long millisecondsMax, Func<ServerOptions, TimeSpan> get,
        Func<ServerOptions, TimeSpan, ServerOptions> set) => new(
        ScalarKind.Duration, name, summary, millisecondsMin, millisecondsMax, options => get(options).Ticks,
        (options, ticks) => set(options, new TimeSpan(ticks)));

    public static ScalarSetting Switch(
        string name, string summary, Func<ServerOptions, bool> get, Func<ServerOptions, bool, ServerOptions> set) =>
        new(ScalarKind.Switch, name, summary, 0, 1, options => get(options) ? 1 : 0,
            (options, value) => set(options, value == 1));

    /// <exception cref="ArgumentException">The value is out of range.</exception>
    public void Validate(ServerOptions options)
    {
        var isDuration = Kind is ScalarKind.Duration;
        var value = Get(options) / (isDuration ? (decimal)TimeSpan.TicksPerMillisecond : 1);
        var (isValid, expected) = IsLenient
            ? (value > 0 || Min == 0, "more than 0")
            : (value >= Min && value <= Max, $"{Min} to {Max}");
        var unit = isDuration ? " ms" : "";
        OptionCheck.Require(isValid, Name, expected + unit, $"{value}{unit}");
    }
}
