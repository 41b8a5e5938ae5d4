using System.Globalization;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>The response headers that matter to a gRPC client.</summary>
internal enum FieldMeaning
{
    Other = 0,
    HttpStatus = 1,
    GrpcStatus = 2,
    GrpcMessage = 3,
}

/// <summary>A header field, parsed once when it enters the HPACK table and then reused for each response.</summary>
internal sealed class HeaderField
{
    /// <summary>The size of a table entry in addition to its name and value (RFC 7541 §4.1).</summary>
    private const int OverheadBytes = 32;

    public HeaderField(string name, string value)
    {
        Name = name;
        Value = value;
        Meaning = name switch
        {
            ":status" => FieldMeaning.HttpStatus,
            "grpc-status" => FieldMeaning.GrpcStatus,
            "grpc-message" => FieldMeaning.GrpcMessage,
            _ => FieldMeaning.Other,
        };
        Number = int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : -1;
    }

    public string Name { get; }

    public string Value { get; }

    public FieldMeaning Meaning { get; }

    /// <summary>The value as a status code; -1 if it is not a number.</summary>
    public int Number { get; }

    public int Bytes => Name.Length + Value.Length + OverheadBytes;
}
