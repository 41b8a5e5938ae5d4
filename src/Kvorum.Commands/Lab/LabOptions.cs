using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Lab;

/// <summary>What the commands of 'kvorum lab' share: endpoints, output, and how long a fault lasts.</summary>
internal sealed class LabOptions
{
    /// <summary>Where 'kvorum up' puts its nodes: the first may be the one that was killed.</summary>
    public const string EndpointsUsual = "http://127.0.0.1:2379,http://127.0.0.1:2389,http://127.0.0.1:2399,"
        + "http://127.0.0.1:2409,http://127.0.0.1:2419";

    private const long DayMilliseconds = 24 * 60 * 60 * 1000;

    private readonly Option<string?> _lasts = new("--for")
    {
        Description = "End the fault after this duration, such as 30s or 5m. [default: until 'kvorum lab heal']",
        HelpName = "TIME",
    };

    private readonly Option<string> _output = OutputFormat.Option();

    public ClientOptions Client { get; } = new();

    /// <param name="isFault">It begins something that can end.</param>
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
        Client.Open(parsed, Client.Endpoints(parsed, EndpointsUsual), Client.Timeout(parsed));

    /// <summary>Null: until somebody ends it.</summary>
    public TimeSpan? Lasts(ParseResult parsed) =>
        parsed.GetValue(_lasts) is { } text ? OptionText.Duration("--for", text, 100, DayMilliseconds) : null;
}
