using System.Globalization;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>What a header field of an answer says, as far as a caller of gRPC asks.</summary>
internal enum FieldMeaning
{
    Other = 0,
    HttpStatus = 1,
    GrpcStatus = 2,
    GrpcMessage = 3,
}

/// <summary>A header field; read once when it enters the table, and then used for every answer.</summary>
internal sealed class HeaderField
{
    /// <summary>What an entry costs in the table besides its texts (RFC 7541 §4.1).</summary>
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

    /// <summary>The value of a status; -1 when it is none.</summary>
    public int Number { get; }

    public int Bytes => Name.Length + Value.Length + OverheadBytes;
}
