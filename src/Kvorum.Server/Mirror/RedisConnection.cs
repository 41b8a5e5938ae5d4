using System.Net;
using System.Net.Sockets;
using StackExchange.Redis;
using StackExchange.Redis.Configuration;

namespace Kvorum.Server.Mirror;

/// <param name="Arguments">Byte arrays, strings and integers.</param>
internal readonly record struct RedisRequest(string Command, params object[] Arguments);

/// <summary>StackExchange.Redis, confined to one connection. One caller at a time.</summary>
/// <remarks>A transparent reconnect would drop the mirror's WATCH and hide a restart that lost writes.</remarks>
internal sealed class RedisConnection : IDisposable
{
    /// <summary>The library's handshake omits whatever is not listed, so an ACL user needs nothing else.</summary>
    private static readonly CommandMap Commands = CommandMap.Create(
        [
            "AUTH", "PING", "SELECT", "INFO", "SCAN", "WATCH", "MULTI", "EXEC", "GET", "MGET", "GETRANGE", "EXISTS",
            "SET", "MSET", "DEL", "PEXPIRE", "RPUSH", "LRANGE",
        ],
        available: true);

    private readonly RedisStream _stream;
    private readonly Task<ConnectionMultiplexer> _client;

    private RedisConnection(MirrorTarget target, RedisStream stream)
    {
        _stream = stream;
        _client = ConnectionMultiplexer.ConnectAsync(new ConfigurationOptions
        {
            EndPoints = { { target.Host, target.Port } },
            Defaults = new DefaultOptionsProvider(), // Not the presets for cloud host names.
            Tunnel = new SingleUseTunnel(stream),
            User = target.User,
            Password = target.Password,
            Protocol = RedisProtocol.Resp2,
            CommandMap = Commands,
            AllowAdmin = true, // For INFO.
            Proxy = Proxy.Twemproxy, // Disables topology discovery: replicas and cluster nodes report their own errors.
            HeartbeatInterval = Timeout.InfiniteTimeSpan, // A heartbeat's PING could land inside a transaction.
            TieBreaker = "",
            BacklogPolicy = BacklogPolicy.FailFast,
            ConnectRetry = 1,
            ConnectTimeout = (int)MirrorLimits.AnswerMax.TotalMilliseconds,
            IncludeDetailInExceptions = false,
        });
    }

    /// <summary>Connects, authenticates and selects the database.</summary>
    public static async Task<RedisConnection> ConnectAsync(MirrorTarget target, CancellationToken cancel)
    {
        var stream = await RedisStream.OpenAsync(target, cancel).ConfigureAwait(false);
        var connection = new RedisConnection(target, stream);
        try
        {
            await stream.WaitAsync(connection._client, cancel).ConfigureAwait(false);
            await connection.AskAsync([new("SELECT", target.Database)], cancel).ConfigureAwait(false);
            stream.EndHandshake();
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Pipelines requests and returns their responses, errors included. After an exception they may have been applied,
    /// and the connection is unusable.
    /// </summary>
    public async Task<List<RedisResult>> AskAsync(IEnumerable<RedisRequest> requests, CancellationToken cancel)
    {
        var database = (await _client.ConfigureAwait(false)).GetDatabase();
        var responses = new List<RedisResult>();
        foreach (var window in requests.Chunk(MirrorLimits.PipelinedRequestsMax))
        {
            var batch = database.CreateBatch();
            var calls = Array.ConvertAll(
                window, request => batch.ExecuteAsync(request.Command, request.Arguments, CommandFlags.NoRedirect));
            _stream.FirstError = null;
            try
            {
                batch.Execute();
            }
            catch (RedisConnectionException)
            {
                // The wait reports why the connection was lost.
            }

            await _stream.WaitAsync(Task.WhenAll(calls), cancel).ConfigureAwait(false);
            foreach (var call in calls)
            {
                // The library reports ASK, and an error among the results of EXEC, as a connection failure.
                var failure = call.Exception?.InnerException;
                var error = failure is RedisConnectionException
                    ? _stream.FirstError
                    : (failure as RedisServerException)?.Message;
                responses.Add(
                    error is null ? await call.ConfigureAwait(false) : RedisResult.Create(error, ResultType.Error));
            }
        }

        return responses;
    }

    public void Dispose()
    {
        _stream.Dispose();
        _ = _client.ContinueWith(
            static client => client.Result.Dispose(), CancellationToken.None,
            TaskContinuationOptions.OnlyOnRanToCompletion, TaskScheduler.Default);
    }

    private sealed class SingleUseTunnel(Stream stream) : Tunnel
    {
        private Stream? _unused = stream;

        /// <summary>Null: the library opens no socket.</summary>
        public override ValueTask<EndPoint?> GetSocketConnectEndpointAsync(
            EndPoint endpoint, CancellationToken cancellationToken) => default;

        public override ValueTask<Stream?> BeforeAuthenticateAsync(
            EndPoint endpoint, ConnectionType connectionType, Socket? socket, CancellationToken cancellationToken) =>
            new(Interlocked.Exchange(ref _unused, null) ?? throw new IOException("the connection was lost"));
    }
}
