using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Kvorum.Server.Input;

/// <summary>
/// Serializes an id as a string of 16 hexadecimal digits, because most JSON parsers lose precision on 64-bit numbers.
/// </summary>
internal sealed class HexConverter : JsonConverter<ulong>
{
    public override ulong Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        ulong.TryParse(reader.GetString(), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id)
            ? id
            : throw new JsonException();

    public override void Write(Utf8JsonWriter writer, ulong value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.ToString("x16", null));
}

/// <summary>Serializes an absolute URL as a string without a trailing slash.</summary>
internal sealed class UrlConverter : JsonConverter<Uri>
{
    public override Uri Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        new(reader.GetString() ?? "");

    public override void Write(Utf8JsonWriter writer, Uri value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.AbsoluteUri.TrimEnd('/'));
}
