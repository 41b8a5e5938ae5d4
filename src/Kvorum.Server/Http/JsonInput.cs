using System.Buffers.Text;
using System.Text.Json;
using Kvorum.Server.Input;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

/// <summary>Parses JSON request bodies strictly. Each error says what was expected.</summary>
internal static class JsonInput
{
    private static readonly JsonDocumentOptions Options = new() { AllowDuplicateProperties = false, MaxDepth = 16 };

    /// <exception cref="ProblemException">
    /// The body is too large, has another content type, is malformed, or is not an object.
    /// </exception>
    public static async ValueTask<JsonDocument> ReadAsync(HttpContext http)
    {
        if (!IsJson(http.Request.ContentType))
        {
            throw new ProblemException(
                Problem.UnsupportedMediaType,
                $"Header 'Content-Type': expected application/json, found {Problem.Quote(http.Request.ContentType)}.");
        }

        var body = await RequestBody.ReadAsync(http).ConfigureAwait(false);
        try
        {
            var document = Parse(body);
            if (document.RootElement.ValueKind is JsonValueKind.Object)
            {
                return document;
            }

            document.Dispose();
            throw Wrong("Body", "a JSON object");
        }
        catch (JsonException e)
        {
            throw new ProblemException(Problem.BadBody, $"Body: expected JSON, found {e.Message}");
        }
    }

    /// <exception cref="JsonException">
    /// The text is not JSON, repeats a property, or contains an unpaired surrogate.
    /// </exception>
    public static JsonDocument Parse(ReadOnlyMemory<byte> body)
    {
        try
        {
            return JsonDocument.Parse(SavedText.WithoutUtf8Mark(body), Options);
        }
        catch (InvalidOperationException e)
        {
            // System.Text.Json throws this when it compares a property name that has an unpaired surrogate.
            throw new JsonException("an unpaired surrogate", e);
        }
    }

    /// <summary>Whether a content type is that of JSON; its parameters do not matter.</summary>
    public static bool IsJson(string? contentType)
    {
        var type = contentType.AsSpan();
        var semicolon = type.IndexOf(';');
        type = (semicolon < 0 ? type : type[..semicolon]).Trim();
        return type.Equals("application/json", StringComparison.OrdinalIgnoreCase);
    }

    /// <exception cref="ProblemException">
    /// <paramref name="element"/> is not an object, repeats a property, or has one that is not among the at most 64
    /// <paramref name="names"/>.
    /// </exception>
    public static void CheckObject(JsonElement element, string where, params ReadOnlySpan<string> names)
    {
        if (element.ValueKind is not JsonValueKind.Object)
        {
            throw Wrong(element, where, "a JSON object");
        }

        var seen = 0UL;
        foreach (var property in element.EnumerateObject())
        {
            var name = NameOf(property);
            var index = names.IndexOf(name);
            if (index < 0 || (seen & (1UL << index)) != 0)
            {
                var expected = string.Join(", ", names) + (index < 0 ? "" : ", each once");
                var detail = $"{where}: expected {expected}, found {Problem.Quote(name)}.";
                throw new ProblemException(Problem.BadBody, detail) { Mismatch = new(property.Value, expected, name) };
            }

            seen |= 1UL << index;
        }
    }

    /// <summary>Returns the UTF-8 bytes of a string, or the decoded bytes of <c>{"base64": "…"}</c>.</summary>
    public static byte[] BytesOf(JsonElement element, string where)
    {
        const string Expected = "a string or {\"base64\": \"…\"}";
        switch (element.ValueKind)
        {
            case JsonValueKind.String:
                return KeyText.Utf8BytesOf(element)
                    ?? throw Wrong(element, where, "text without unpaired surrogates");
            case JsonValueKind.Object:
                CheckObject(element, where, "base64");
                return element.TryGetProperty("base64", out var base64) && base64.ValueKind is JsonValueKind.String
                    && Base64Text.ClearUnusedBits(TextOf(base64, where)) is var text && Base64.IsValid(text)
                    ? Convert.FromBase64String(text)
                    : throw Wrong(element, where, Expected);
            default:
                throw Wrong(element, where, Expected);
        }
    }

    public static string TextOf(JsonElement element, string where) =>
        element.ValueKind is JsonValueKind.String
            ? System.Text.Encoding.UTF8.GetString(BytesOf(element, where))
            : throw Wrong(element, where, "a string");

    public static JsonElement Required(JsonElement element, string name, string where) =>
        element.TryGetProperty(name, out var property)
            ? property
            : throw Wrong(element, where, $"a property '{name}'");

    public static long NumberOf(JsonElement element, string where, long min, long max) =>
        element.ValueKind is JsonValueKind.Number && element.TryGetInt64(out var number)
            && number >= min && number <= max
            ? number
            : throw Wrong(element, where, $"a whole number from {min} to {max}");

    public static ProblemException Wrong(string where, string expected) =>
        new(Problem.BadBody, $"{where}: expected {expected}.");

    public static ProblemException Wrong(JsonElement found, string where, string expected) =>
        new(Problem.BadBody, $"{where}: expected {expected}.") { Mismatch = new(found, expected) };

    private static string NameOf(JsonProperty property)
    {
        try
        {
            return property.Name;
        }
        catch (InvalidOperationException)
        {
            // The name contains an unpaired surrogate. Return a placeholder that matches no valid property name.
            return "\uFFFD";
        }
    }
}
