using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Serve;
using Kvorum.Server.Health;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Client;

/// <summary>The connection options of every client command: endpoints, timeout, TLS and login.</summary>
/// <param name="logsIn">Whether the command logs in. If false, it has no --user and ignores KVORUM_USER.</param>
internal sealed class ClientOptions(bool logsIn = true)
{
    private const string EndpointsVariable = "KVORUM_ENDPOINTS";
    private const string EndpointUsual = "http://127.0.0.1:2379";

    /// <summary>The timeout for discovering the members before a command starts.</summary>
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long that discovery waits for the other given endpoints, once one has listed the members.</summary>
    private static readonly TimeSpan SurveyGrace = TimeSpan.FromMilliseconds(400);

    /// <summary>
    /// How long a command retries when every endpoint has a known problem, such as a refused connection. It does not
    /// apply if --timeout is given.
    /// </summary>
    private static readonly TimeSpan UnusableTimeout = TimeSpan.FromSeconds(1);

    private readonly Lazy<RunningCluster?> _nearby = new(() => RunningCluster.WaitForNearby(new Uri(EndpointUsual)));

    private readonly Option<string?> _endpoints = new("--endpoints")
    {
        Description = $"Comma-separated client URLs or HOST:PORT, tried in order. [environment: {EndpointsVariable}] "
            + $"[default: the cluster of 'kvorum up' in this directory, or {EndpointUsual}]",
        HelpName = "URLS",
    };

    private readonly Option<string?> _timeout = new("--timeout")
    {
        Description = "Request timeout, such as 500ms or 10s. [default: 10s]",
        HelpName = "TIME",
    };

    private readonly LoginOptions? _login = logsIn ? new() : null;

    public TlsOptions Tls { get; } = new();

    private static string Variable => UserInputText.Clean(Environment.GetEnvironmentVariable(EndpointsVariable) ?? "");

    public void AddTo(Command command)
    {
        command.Add(_endpoints);
        command.Add(_timeout);
        Tls.AddTo(command);
        _login?.AddTo(command);
    }

    /// <param name="usual">The endpoints to use if no option, variable or local 'up' cluster provides any.</param>
    public IReadOnlyList<Uri> Endpoints(ParseResult parsed, string usual = EndpointUsual)
    {
        var (text, source) = (parsed.GetValue(_endpoints), Variable) switch
        {
            ({ } flag, _) => (flag, "from the command line"),
            (null, { Length: > 0 } variable) => (variable, $"from environment {EndpointsVariable}"),
            _ => (Nearby(parsed)?.Endpoints ?? Usual(parsed, usual), "default"),
        };

        // The cluster of 'kvorum up' has its own scheme, whatever certificates the environment names for others.
        var hasCertificates = Tls.IsGiven(parsed) && Nearby(parsed) is null;
        try
        {
            return OptionText.Read(
                "--endpoints", text, list => Tls.Endpoints(parsed, UserInputText.Clean(list), hasCertificates), source);
        }
        catch (UsageException e) when (e.InnerException is UrlPathException)
        {
            throw new UsageException(e.Message + Environment.NewLine + EmbeddedAdvice.Text);
        }
    }

    public TimeSpan Timeout(ParseResult parsed) =>
        OptionText.Duration("--timeout", UserInputText.Clean(parsed.GetValue(_timeout) ?? "10s"), 1, 3_600_000);

    public KvorumClient Open(ParseResult parsed) => Open(parsed, Endpoints(parsed), Timeout(parsed));

    /// <summary>Creates a client for the given endpoints, with the command line's TLS and login options.</summary>
    public KvorumClient Open(ParseResult parsed, IReadOnlyList<Uri> endpoints, TimeSpan timeout) =>
        new(WithDiagnosis(parsed, Read(parsed, endpoints, timeout)));

    /// <summary>
    /// Creates a client for a long-running command. It adds the discovered members to the given endpoints, so that the
    /// command survives the failure of any node.
    /// </summary>
    public async Task<KvorumClient> OpenAllAsync(ParseResult parsed, CancellationToken cancel)
    {
        var given = Endpoints(parsed);
        using var http = Open(parsed, given, SurveyTimeout);
        var view = await ClusterView.AskAsync(http, given, SurveyTimeout, cancel, SurveyGrace).ConfigureAwait(false);
        var found = view.Answered.Select(node => node.Endpoint).OfType<Uri>();
        var all = given.OrderByDescending(found.Contains).Concat(found);
        var options = Read(parsed, [.. all.DistinctBy(url => url.Authority)], Timeout(parsed));

        // Use the client's short default connect timeout, so that streams fail over quickly from an unreachable node.
        return new(WithDiagnosis(parsed, options with { ConnectTimeout = null }));
    }

    public KvorumClientOptions Read(ParseResult parsed, IReadOnlyList<Uri> endpoints, TimeSpan timeout) => new()
    {
        Endpoints = endpoints,
        Timeout = timeout,
        ConnectTimeout = timeout,
        Tls = Tls.Read(parsed, Nearby(parsed)?.CaPath),
        AllowsPlaintext = true, // Tls is never null here. The given endpoints were checked when they were parsed.
        CertificateSetting = "--cert and --key",
        User = _login?.Read(parsed)?.UserName,
        Password = _login?.Read(parsed)?.Password,
    };

    private string Usual(ParseResult parsed, string endpoints) => Tls.IsGiven(parsed) && !Tls.AllowsPlaintext(parsed)
        ? endpoints.Replace("http://", "https://", StringComparison.Ordinal)
        : endpoints;

    private bool UsesDefaultEndpoints(ParseResult parsed) =>
        parsed.GetValue(_endpoints) is null && Variable.Length == 0;

    private RunningCluster? Nearby(ParseResult parsed) => UsesDefaultEndpoints(parsed) ? _nearby.Value : null;

    /// <summary>
    /// Configures the client to diagnose connection failures, and to give up early once every endpoint has failed for a
    /// known reason. The client does not give up early if --timeout is given, or for a local 'kvorum up' cluster, whose
    /// nodes may still be starting.
    /// </summary>
    private KvorumClientOptions WithDiagnosis(ParseResult parsed, KvorumClientOptions options) => options with
    {
        WaitsThroughOutages = false,
        Diagnose = new ConnectionDiagnosis(options.Tls ?? new()).ExplainAsync,
        GivesUpAfter = elapsed =>
            parsed.GetValue(_timeout) is null && Nearby(parsed) is null
            && elapsed > UnusableTimeout - (UsesDefaultEndpoints(parsed) ? RunningCluster.LockWait : TimeSpan.Zero),
    };
}
