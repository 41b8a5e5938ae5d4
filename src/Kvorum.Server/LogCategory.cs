namespace Kvorum.Server;

/// <summary>The loggers' names. Operators filter by them, so they do not follow the names of types.</summary>
internal static class LogCategory
{
    public const string Server = "Kvorum.Server.KvorumServer";
    public const string Embedded = "Kvorum.Server.EmbeddedNode";
    public const string Requests = "Kvorum.Server.RouteTable";
    public const string Refusals = "Kvorum.Server.OnePort.RefusalLog";
    public const string Tls = "Kvorum.Server.TlsListener";
    public const string PeerTransport = "Kvorum.Server.PeerTransport";
    public const string PeerEndpoint = "Kvorum.Server.PeerEndpoint";
    public const string Mirror = "Kvorum.Server.Mirror.RedisMirror";
    public const string Rest = "Kvorum.Server.Rest";
}
