namespace Kvorum.Protocol.Resp;

/// <summary>The input is not valid RESP, or exceeds a limit.</summary>
public sealed class RespException(string message) : Exception(message);
