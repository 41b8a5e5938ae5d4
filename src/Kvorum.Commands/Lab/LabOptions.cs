using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Lab;

/// <summary>The options shared by the 'kvorum lab' commands: endpoints, output and fault duration.</summary>
internal sealed class LabOptions
{
    /// <summary>
    /// The default endpoints: the first five nodes of 'kvorum up'. Several are listed because a lab command may have
    /// killed the first.
    /// </summary>
    public const string DefaultEndpoints = "http://127.0.0.1:2379,http://127.0.0.1:2389,http://127.0.0.1:2399,"
        + "http://127.0.0.1:2409,http://127.0.0.1:2419";

    private const long DayMilliseconds = 24 * 60 * 60 * 1000;

    private readonly Option<string?> _lasts = new("--for")
    {
        Description = "End the fault after this duration, such as 30s or 5m. [default: until 'kvorum lab heal']",
        HelpName = "TIME",
    };

    private readonly Option<string> _output = OutputFormat.Option();

    public ClientOptions Client { get; } = new();

    /// <param name="isFault">Whether the command starts a fault, and so takes --for.</param>
    public void AddTo(Command command, bool isFault)
    {
        if (isFault)
        {
            command.Add(_lasts);
        }

        command.Add(_output);
        Client.AddTo(command);
    }

    public string Format(ParseResult parsed) => parsed.GetRequiredValue(_output);

    public KvorumClient Connect(ParseResult parsed) =>
        Client.Open(parsed, Client.Endpoints(parsed, DefaultEndpoints), Client.Timeout(parsed));

    /// <summary>The duration from --for; null to keep the fault until it is cleared.</summary>
    public TimeSpan? Lasts(ParseResult parsed) =>
        parsed.GetValue(_lasts) is { } text ? OptionText.Duration("--for", text, 100, DayMilliseconds) : null;
}
