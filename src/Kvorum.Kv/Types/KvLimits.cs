namespace Kvorum.Kv;

/// <summary>Limits of keys, values and commands, in bytes.</summary>
public static class KvLimits
{
    /// <summary>The longest key: 64 KiB − 1.</summary>
    public const int KeyBytesMax = 65_535;

    /// <summary>The largest list, and by default (<see cref="CommandLimits"/>) the largest value: 1.5 MiB.</summary>
    public const int ValueBytesMax = 1_572_864;

    /// <summary>The largest encoded response detail that a session records for retries: 64 KiB.</summary>
    public const int RecordedDetailBytesMax = 65_536;

    /// <summary>The default size limit of an encoded command: a value, a key and the envelope.</summary>
    public const int CommandBytesMax = ValueBytesMax + KeyBytesMax + 1024;
}
