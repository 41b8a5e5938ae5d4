using System.Security.Cryptography;
using Kvorum.Protocol.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>Copies a snapshot from a node's response to a stream, and verifies its checksum.</summary>
internal static class SnapshotCopy
{
    private const int HashBytes = SHA256.HashSizeInBytes;

    /// <returns>The snapshot's revision.</returns>
    public static async Task<long> RunAsync(
        MessageReader<V3.SnapshotResponse> reader, Stream output, Action<SnapshotProgress> onProgress,
        CancellationToken cancellationToken)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var done = 0L;
        var total = 0L;
        var revision = 0L;
        V3.SnapshotResponse? last = null; // The last message contains only the checksum.
        while (await reader.ReadAsync(cancellationToken).ConfigureAwait(false) is { } part)
        {
            if (last is not null)
            {
                hash.AppendData(last.Blob.Span);
            }

            total = total == 0 ? part.Blob.Length + (long)part.RemainingBytes + HashBytes : total;
            revision = part.Header?.Revision ?? 0;
            try
            {
                await output.WriteAsync(part.Blob.Memory, cancellationToken).ConfigureAwait(false);
            }
            catch (IOException e)
            {
                throw new OutputException(e);
            }

            done += part.Blob.Length;
            onProgress(new SnapshotProgress(done, total));
            last = part;
        }

        var (code, detail) = reader.Status();
        if (code is not GrpcStatusCode.Ok)
        {
            throw new GrpcException(code, detail);
        }

        return last is not null && last.Blob.Span.SequenceEqual(hash.GetHashAndReset())
            ? revision
            : throw new InvalidDataException(
                $"Snapshot: the {done} bytes received do not match their SHA-256. Save it again.");
    }

    /// <summary>Wraps a failure to write the snapshot to the output stream.</summary>
    internal sealed class OutputException(IOException problem) : Exception(problem.Message, problem)
    {
        public IOException Problem => problem;
    }
}
