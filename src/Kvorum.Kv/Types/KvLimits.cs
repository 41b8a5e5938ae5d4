namespace Kvorum.Kv;

/// <summary>Limits of keys, values and commands, in bytes.</summary>
internal static class KvLimits
{
    /// <summary>The longest key: 64 KiB − 1.</summary>
    public const int KeyBytesMax = 65_535;

    /// <summary>
    /// The maximum size of a list: 1.5 MiB. It is also the default maximum size of any value (see
    /// <see cref="CommandLimits"/>).
    /// </summary>
    public const int ValueBytesMax = 1_572_864;

    /// <summary>
    /// The size limit, 64 KiB, on the encoded variable-length part of a response that a client session caches for
    /// retries.
    /// </summary>
    public const int RecordedDetailBytesMax = 65_536;

    /// <summary>The default size limit of an encoded command: a value, a key and the envelope.</summary>
    public const int CommandBytesMax = ValueBytesMax + KeyBytesMax + 1024;
}
