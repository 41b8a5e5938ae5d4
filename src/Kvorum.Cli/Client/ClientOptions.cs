using System.CommandLine;
using Kvorum.Cli.Serve;
using Kvorum.Client;
using Kvorum.Server;

namespace Kvorum.Cli.Client;

/// <summary>What every client command understands.</summary>
internal sealed class ClientOptions
{
    private const string EndpointsVariable = "KVORUM_ENDPOINTS";
    private const string EndpointUsual = "http://127.0.0.1:2379";

    /// <summary>How long members are looked for before a command begins.</summary>
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(2);

    private readonly Option<string?> _endpoints = new("--endpoints")
    {
        Description = "Client URLs or HOST:PORT of the nodes, separated by commas; tried in this order. "
            + $"[environment: {EndpointsVariable}] [default: {EndpointUsual}]",
        HelpName = "URLS",
    };

    private readonly Option<string?> _timeout = new("--timeout")
    {
        Description = "Give up after this long, such as 500ms or 10s. [default: 10s]",
        HelpName = "TIME",
    };

    private readonly TlsOptions _tls = new();

    public void AddTo(Command command)
    {
        command.Add(_endpoints);
        command.Add(_timeout);
        _tls.AddTo(command);
    }

    /// <param name="usual">Where nobody says anything else.</param>
    public IReadOnlyList<Uri> Endpoints(ParseResult parsed, string usual = EndpointUsual)
    {
        var variable = TypedText.Clean(Environment.GetEnvironmentVariable(EndpointsVariable) ?? "");
        var (text, source) = (parsed.GetValue(_endpoints), variable) switch
        {
            ({ } flag, _) => (flag, "from the command line"),
            (null, { Length: > 0 }) => (variable, $"from environment {EndpointsVariable}"),
            _ => (usual, "default"),
        };
        return Read("--endpoints", text, source, list => SettingText.Endpoints(list, _tls.IsGiven(parsed)));
    }

    public TimeSpan Timeout(ParseResult parsed) =>
        Read("--timeout", parsed.GetValue(_timeout) ?? "10s", "from the command line",
            text =>
            {
                RequireUnit(text);
                return SettingText.Duration(text, 1, 3_600_000);
            });

    /// <summary>Etcd's flags mean seconds where its settings mean milliseconds: nobody shall have to guess.</summary>
    /// <exception cref="FormatException">A bare number, other than 0.</exception>
    public static void RequireUnit(string text)
    {
        if (text != "0" && text.Length > 0 && text.All(char.IsAsciiDigit))
        {
            throw new FormatException($"a time with its unit, such as {text}s or {text}ms");
        }
    }

    /// <summary>For what only Kvorum's HTTP interface has: members, lists, a node's own picture of itself.</summary>
    public ClusterClient Connect(ParseResult parsed) => Connect(parsed, Endpoints(parsed), Timeout(parsed));

    /// <summary>The same, for endpoints that were found out.</summary>
    public ClusterClient Connect(ParseResult parsed, IReadOnlyList<Uri> endpoints, TimeSpan timeout) =>
        new(endpoints, timeout, _tls.Read(parsed));

    /// <summary>For everything else: the client library.</summary>
    public KvorumClient Open(ParseResult parsed) => Open(parsed, Endpoints(parsed), Timeout(parsed));

    /// <summary>The same, for endpoints that were found out.</summary>
    public KvorumClient Open(ParseResult parsed, IReadOnlyList<Uri> endpoints, TimeSpan timeout) =>
        new(new KvorumClientOptions { Endpoints = endpoints, Timeout = timeout, Tls = _tls.Read(parsed) });

    /// <summary>
    /// For commands that go on for long: also the client URLs that members advertise, so that it does not matter
    /// which node dies. Where nobody answers now, the endpoints given.
    /// </summary>
    public async Task<KvorumClient> OpenAllAsync(ParseResult parsed, CancellationToken cancel)
    {
        var given = Endpoints(parsed);
        using var http = Connect(parsed, given, SurveyTimeout);
        var view = await ClusterView.AskAsync(http, given, SurveyTimeout, cancel).ConfigureAwait(false);
        var found = view.Answered.Select(node => node.Endpoint).OfType<Uri>();
        return Open(parsed, [.. given.Concat(found).DistinctBy(url => url.Authority)], Timeout(parsed));
    }

    private static T Read<T>(string flag, string text, string source, Func<string, T> read)
    {
        try
        {
            return read(TypedText.Clean(text));
        }
        catch (FormatException e)
        {
            throw new UsageException($"{flag}: expected {e.Message}, found {SettingText.Shown(text)} ({source})");
        }
    }
}
