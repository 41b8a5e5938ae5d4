namespace Kvorum.Kv;

/// <summary>A key with its value, revisions, version and lease, copied out of the engine.</summary>
public sealed record KeyValue(byte[] Key, byte[] Value, long CreateRevision, long ModRevision, long Version, long Lease)
{
    internal static KeyValue Of(in Row row, byte[] value)
    {
        var header = row.Header;
        return new KeyValue(
            row.Key.ToArray(), value, header.CreateRevision, header.Mod.Main, header.Version, header.Lease);
    }
}
