using System.Text;

namespace Kvorum.Client;

/// <summary>Stores strings as plain UTF-8 without JSON quotes, as etcdctl and curl write them.</summary>
public sealed class TextValueSerializer : IValueSerializer<string>
{
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    public Bytes Serialize(string value) => Utf8.GetBytes(value);

    public string Deserialize(Bytes bytes) => Utf8.GetString(bytes.Span);
}
