using System.Text;
using System.Text.Json;

namespace Kvorum.Client;

/// <summary>A response of Kvorum's HTTP API, with any status.</summary>
internal sealed record RestResponse(int Status, byte[] Body)
{
    public const int BytesMax = 8 * 1024 * 1024;

    private const int PlainErrorBytesMax = 400;

    /// <summary>Whether an earlier attempt of the same write may have been applied.</summary>
    public bool IsRepeated { get; init; }

    public bool IsSuccess => Status is >= 200 and <= 299;

    public string Text => Encoding.UTF8.GetString(Body);

    /// <summary>The message of an error response: from its problem details (RFC 9457), or its short body.</summary>
    public string Error => Explanation is [_, ..] text ? text : StatusText(Status);

    /// <summary>The stable name of an error (RFC 9457 §3.1.1).</summary>
    public string? ProblemType => Field("type");

    public FailureCauses Causes => Status == 404 && Explanation is [] ? FailureCauses.NotANode
        : Status is 429 or 507 && ProblemType is "urn:kvorum:problem:user-quota" or "urn:kvorum:problem:prefix-quota"
            ? FailureCauses.QuotaExceeded
            : FailureCauses.None;

    /// <summary>The exception for an authentication or permission failure; null for any other response.</summary>
    public KvorumRefusedException? AccessError => Status switch
    {
        401 => AuthErrors.Unauthenticated(Error),
        403 when ProblemType is "urn:kvorum:problem:permission-denied" => AuthErrors.Denied(Error),
        403 => AuthErrors.RefusalOf(Field("message") ?? ""), // etcd's JSON gateway
        _ => null,
    };

    /// <summary>Whether the response is final and, if not, whether the request may have had an effect.</summary>
    public AttemptOutcome Outcome => Status is not (429 or 500 or 502 or 503 or 504 or 507)
        ? AttemptOutcome.Answered
        : Field("outcome") switch
        {
            // An exceeded storage quota is final, because every other node would refuse the request too.
            "no-effect" when Status == 507 => AttemptOutcome.Answered,
            "no-effect" or "not-proposed" => AttemptOutcome.NoEffect,
            _ => AttemptOutcome.Unknown,
        };

    private string Explanation =>
        Field("detail") ?? Field("title") ?? (Body.Length <= PlainErrorBytesMax ? Text.Trim() : "");

    public static string StatusText(int status) => $"HTTP status {status}";

    private string? Field(string name)
    {
        try
        {
            using var document = JsonDocument.Parse(Body);
            return document.RootElement.TryGetProperty(name, out var value) ? value.GetString() : null;
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            return null;
        }
    }
}
