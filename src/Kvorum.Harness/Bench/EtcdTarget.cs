using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Kvorum.Client;
using Kvorum.Commands;
using Kvorum.Harness.Bench.Http2;
using Kvorum.Protocol.Etcd;

namespace Kvorum.Harness.Bench;

/// <summary>
/// Sends load to a running cluster through etcd's gRPC API, with identical requests for Kvorum and etcd.
/// </summary>
/// <remarks>
/// Each connection has a thread of its own, which carries the calls of many callers. Connections are spread over the
/// endpoints.
/// </remarks>
internal sealed class EtcdTarget(IReadOnlyList<Uri> endpoints, NetworkCredential? login, BenchSettings settings)
    : LoadTarget(settings.KeysNamed)
{
    /// <summary>The number of callers per connection if --connections is not given.</summary>
    private const int CallersPerConnection = 50;

    /// <summary>The delay before reconnecting after a lost connection.</summary>
    private static readonly TimeSpan ConnectionPause = TimeSpan.FromMilliseconds(100);

    private readonly byte[] _value = KeyPreloader.Value(settings.ValueBytes);
    private Uri[] _targets = [];
    private string? _token;

    /// <exception cref="CommandFailedException">An endpoint does not respond, or there is no leader.</exception>
    /// <exception cref="UsageException">An endpoint uses TLS, which this load generator lacks.</exception>
    public override void Prepare()
    {
        if (endpoints.FirstOrDefault(url => url.Scheme != Uri.UriSchemeHttp) is { } other)
        {
            throw new UsageException($"--endpoints: expected http:// with --protocol etcd, found {other}; try rest");
        }

        _token = login is null ? null : LogIn(endpoints[0], login);
        var leaders = endpoints.Where(IsLeader).ToArray();
        _targets = settings.ViaLeader ? leaders : [.. endpoints];
        if (_targets.Length == 0)
        {
            throw new CommandFailedException(ExitCode.Unavailable, "--via leader: no endpoint is the leader.");
        }
    }

    public override (Task Ended, IReadOnlyList<Tally> Tallies) Start(BenchSettings load, int clients, LoadControl stage)
    {
        if (load.Operation is LoadOperation.Watch)
        {
            return new WatchLoad(_targets, _token, ConnectionsOf(clients), clients, Key(0), _value, stage).Start();
        }

        var connections = ConnectionsOf(clients);
        var tallies = new Tally[connections];
        var threads = new Task[connections];
        for (var i = 0; i < connections; i++)
        {
            // Connection i carries the callers numbered i, i + connections, i + 2 · connections, and so on.
            var first = i;
            var count = ((clients - first - 1) / connections) + 1;
            var tally = new Tally();
            tallies[i] = tally;
            threads[i] = Task.Factory.StartNew(
                () => Run(
                    _targets[first % _targets.Length],
                    [.. Enumerable.Range(0, count).Select(n => NewCaller(load, first + (n * connections)))],
                    stage, tally),
                CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }

        return (Task.WhenAll(threads), tallies);
    }

    /// <summary>Whether the exception means that the connection is lost.</summary>
    public static bool IsLoss(Exception e) => e is IOException or SocketException or InvalidDataException;

    /// <returns>The authentication token; null if authentication is off.</returns>
    private static string? LogIn(Uri endpoint, NetworkCredential user)
    {
        var request = new AuthenticateRequest { Name = user.UserName, Password = user.Password };
        var response = Call(endpoint, token: null, EtcdMethods.Authenticate.Path, request);
        return response.Length > 0 ? AuthenticateResponse.Parser.ParseFrom(response).Token : null;
    }

    private bool IsLeader(Uri endpoint)
    {
        var status = StatusResponse.Parser.ParseFrom(
            Call(endpoint, _token, "/etcdserverpb.Maintenance/Status", new StatusRequest()));
        return status.Leader != 0 && status.Leader == status.Header.MemberId;
    }

    private static byte[] Call(Uri endpoint, string? token, string path, IMessage request)
    {
        try
        {
            using var link = new SingleLink(endpoint, token);
            var failure = link.Call(new GrpcPath(path), request, out var response);
            return failure is null || AuthErrors.Is(failure, AuthErrors.NotEnabled)
                ? response
                : throw AuthErrors.RefusalOf(failure) ?? (Exception)new AttemptFailedException(
                    failure, failure == RestResponse.StatusText(404) ? FailureCauses.NotANode : default);
        }
        catch (Exception e) when (IsLoss(e))
        {
            throw new CommandFailedException(
                ExitCode.Unavailable, $"{endpoint}: cannot reach the etcd API: {e.Message}",
                (e as AttemptFailedException)?.Causes ?? default);
        }
    }

    private void Run(Uri endpoint, EtcdCaller[] callers, LoadControl stage, Tally tally)
    {
        while (!stage.IsOver)
        {
            CallerLink? link = null;
            try
            {
                link = new CallerLink(endpoint, _token, callers, stage, tally);
                link.Run();
                return;
            }
            catch (Exception e) when (IsLoss(e))
            {
                tally.RecordFailure($"connection lost: {e.Message}", Math.Max(1, link?.Calls ?? 0));
                Thread.Sleep(ConnectionPause);
            }
            finally
            {
                link?.Dispose();
            }
        }
    }

    private int ConnectionsOf(int clients) => Math.Min(
        clients, settings.Connections ?? Math.Max(_targets.Length, clients / CallersPerConnection));

    private EtcdCaller NewCaller(BenchSettings load, int number) => new(number, Key, load.RangeKeys, CallsOf(load));

    private EtcdCall[] CallsOf(BenchSettings load) => load.Operation switch
    {
        LoadOperation.Put or LoadOperation.Fill => [EtcdCall.Put(_value)],
        LoadOperation.Txn => [EtcdCall.Update(_value)],
        LoadOperation.RangeLocal => [RangeOf(load, isLocal: true)],
        LoadOperation.Range => [RangeOf(load, isLocal: false)],
        _ => [RangeOf(load, isLocal: false), EtcdCall.Put(_value)],
    };

    private EtcdCall RangeOf(BenchSettings load, bool isLocal) =>
        EtcdCall.Range(_value.Length, load.RangeKeys == 1, isLocal);
}
