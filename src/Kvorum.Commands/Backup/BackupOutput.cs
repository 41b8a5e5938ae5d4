namespace Kvorum.Commands.Backup;

/// <summary>
/// Wraps the stream that a snapshot is saved to, and turns write errors into command failures. The client library would
/// attribute a plain <see cref="IOException"/> to the node.
/// </summary>
internal sealed class BackupOutput(Stream output) : Stream
{
    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public static CommandFailedException Failed(string reason) => new(ExitCode.Failed, $"Nothing was saved: {reason}");

    /// <summary>
    /// Opens the path if it is a pipe, waiting for its reader; otherwise returns null. A pipe must be written directly,
    /// because the atomic rename that is used for regular files would replace it.
    /// </summary>
    public static FileStream? OpenPipe(string path)
    {
        try
        {
            var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
            if (!file.CanSeek)
            {
                return file;
            }

            file.Dispose();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The path does not exist yet or is read-only. Return null, so that the caller treats it as a regular file.
        }

        return null;
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            // A write to a full pipe cannot be cancelled, so on cancellation WaitAsync stops waiting for it.
            await output.WriteAsync(buffer, cancellationToken).AsTask().WaitAsync(cancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or ArgumentOutOfRangeException) // The latter: file too large.
        {
            throw Failed(e.Message);
        }
    }

    public override void Write(byte[] buffer, int offset, int count) =>
        WriteAsync(buffer.AsMemory(offset, count)).AsTask().GetAwaiter().GetResult();

    public override void Flush() => output.Flush();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();
}
