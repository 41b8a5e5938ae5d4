using System.Buffers.Binary;

namespace Kvorum.TestSupport;

/// <summary>A node that has lost its quorum.</summary>
public static class Survivor
{
    /// <summary>The offset of the log's last index in the file "applied" (docs/internals/formats.md).</summary>
    private const int LastIndexAt = 32;

    /// <summary>Waits until the node would still know what it has applied after a crash.</summary>
    /// <remarks>A leader appends until it steps down, and each entry outdates the file until the next tick.</remarks>
    public static async Task WaitUntilSavedAsync(Uri clientUrl, string dataDirectory)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        await Wait.UntilAsync("the survivor to save what it has applied", Wait.Usual, async () =>
            NodeState.Parse(await http.GetStringAsync(clientUrl)) is { IsLeader: false } state
            && ReadLastIndex(dataDirectory) == state.LastLogIndex);
    }

    private static ulong? ReadLastIndex(string dataDirectory)
    {
        try
        {
            using var file = File.OpenHandle(
                Path.Combine(dataDirectory, "applied"), share: FileShare.ReadWrite | FileShare.Delete);
            Span<byte> index = stackalloc byte[sizeof(ulong)];
            return RandomAccess.Read(file, index, LastIndexAt) == index.Length
                ? BinaryPrimitives.ReadUInt64LittleEndian(index)
                : null;
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }
}
