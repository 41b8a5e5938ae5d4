using Kvorum.Server.Features;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Mirror;

/// <summary>The mirror's settings.</summary>
internal sealed record MirrorOptions : IFeatureFactory
{
    /// <summary>
    /// A Redis server that mirrors this node's data: <c>redis://[[USER]:PASSWORD@]HOST[:PORT][/DB][?prefix=TEXT]</c>.
    /// Default: none.
    /// </summary>
    public string? Url { get; init; }

    /// <summary>How often the mirror is compared with this node, key by key. Default 10 min.</summary>
    public TimeSpan CompareInterval { get; init; } = TimeSpan.FromMinutes(10);

    public void Validate(ServerOptions server)
    {
        if (Url is null)
        {
            return;
        }

        MirrorTarget target;
        try
        {
            target = MirrorTarget.Parse(Url);
        }
        catch (FormatException e)
        {
            // The error omits the URL, which may contain a password.
            throw new ArgumentException($"--mirror: expected {e.Message}.", e);
        }

        _ = target.LoadPassword();
        OptionCheck.Require(
            target.LoadTls() is not null || server.AllowInsecure
                || OptionCheck.IsLoopback(new UriBuilder("redis", target.Host).Uri),
            "mirror", "a loopback address or rediss:// (TLS); set --allow-insecure if the network is trusted",
            target.ToString());
        OptionCheck.Require(
            CompareInterval >= TimeSpan.FromSeconds(1), "mirror-compare-interval", "at least 1 s",
            $"{CompareInterval.TotalSeconds} s");
    }

    public IFeature? Create(ServerContext context, ILoggerFactory loggers)
    {
        if (Url is null)
        {
            return null;
        }

        var target = MirrorTarget.Parse(Url);
        return new MirrorFeature(RedisMirror.Of(context, target, CompareInterval, loggers), target.IsPublic);
    }
}
