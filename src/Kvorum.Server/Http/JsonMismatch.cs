using System.Text.Json;

namespace Kvorum.Server.Http;

/// <summary>A JSON value that is not what its reader expected.</summary>
/// <param name="Value">Valid only until its document is disposed.</param>
/// <param name="Name">The value's property name, if that is wrong rather than the value.</param>
internal sealed record JsonMismatch(JsonElement Value, string Expected, string? Name = null);
