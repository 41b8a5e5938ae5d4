using System.CommandLine;
using System.Globalization;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;
using Kvorum.Server.Lab;

namespace Kvorum.Commands.Lab;

/// <summary>A fault's numeric argument, such as a delay or a loss rate, with its parser.</summary>
/// <param name="Name">The argument's name in the help.</param>
/// <param name="Read">
/// Parses the argument, or throws a <see cref="FormatException"/> that names the expected input.
/// </param>
internal sealed record FaultAmount(string Name, string Description, Func<string, double> Read)
{
    private const long MinuteMilliseconds = 60_000;
    private const long BytesPerSecondMin = 100;
    private const long BytesPerSecondMax = 1_000_000_000;

    /// <summary>A duration. It requires a unit, because a latency of 50 is unlikely to mean seconds.</summary>
    public static readonly FaultAmount Time = new(
        "TIME", "Such as 200ms or 1s.",
        text => Amount.Duration(text, 1, MinuteMilliseconds, needsUnit: true).TotalMilliseconds);

    public static readonly FaultAmount Share = new(
        "SHARE", "Such as 30% or 0.3.",
        text =>
        {
            const string Expected = "a fraction such as 30% or 0.3, above 0 and at most 1";
            var share = text.EndsWith('%') ? Number(text[..^1], Expected) / 100 : Number(text, Expected);
            return share is > 0 and <= 1 ? share : throw new FormatException(Expected);
        });

    public static readonly FaultAmount BytesPerSecond = new(
        "BYTES", "Per second, such as 64KiB.",
        text => Amount.Bytes(text is [.. var size, '/', 's'] ? size : text, BytesPerSecondMin, BytesPerSecondMax));

    public static readonly FaultAmount Factor = new(
        "FACTOR", "0.5 is half speed; 2 is double speed.",
        text =>
        {
            var limits = FaultKind.Clock.Amount!; // A clock fault always has an amount.
            var factor = Number(text, limits.Expected);
            return limits.Holds(factor) ? factor : throw new FormatException(limits.Expected);
        });

    /// <summary>A number of messages, which defaults to 1.</summary>
    public static readonly FaultAmount Count = new(
        "COUNT", "Number of messages. [default: 1]", text => Amount.Count(text, 1, 1000))
    {
        DefaultValue = "1",
    };

    /// <summary>The default value; null if the argument is required.</summary>
    public string? DefaultValue { get; private init; }

    public Argument<string> Argument()
    {
        var argument = new Argument<string>(Name) { Description = Description };
        if (DefaultValue is { } usual)
        {
            argument.DefaultValueFactory = _ => usual;
        }

        return argument;
    }

    /// <exception cref="UsageException">The text is malformed or out of range.</exception>
    public double Of(string text) => OptionText.Read(Name, text, Read);

    private static double Number(string text, string expected) =>
        double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)
            ? number
            : throw new FormatException(expected);
}
