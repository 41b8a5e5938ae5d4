using Kvorum.Storage;

namespace Kvorum.Commands.Up;

/// <summary>A node's log file, rotated by size. One previous file is kept.</summary>
internal sealed class CappedLog : IDisposable
{
    /// <summary>Above this size the file is renamed to NAME.1, replacing the previous one.</summary>
    public const long FileBytesMax = 8L * 1024 * 1024;

    /// <summary>How many lines are remembered to show when a node fails to start.</summary>
    private const int TailLinesMax = 20;

    private readonly Lock _lock = new();
    private readonly Queue<string> _tail = new();
    private StreamWriter? _writer;
    private bool _isDisposed;

    public CappedLog(string path)
    {
        FilePath = path;
        _writer = Open();
    }

    public string FilePath { get; }

    public IReadOnlyList<string> Tail
    {
        get
        {
            lock (_lock)
            {
                return [.. _tail];
            }
        }
    }

    /// <summary>
    /// Appends a line. If the write fails, the line is dropped: a logging error must not stop a node.
    /// </summary>
    public void WriteLine(string line)
    {
        lock (_lock)
        {
            _tail.Enqueue(line);
            while (_tail.Count > TailLinesMax)
            {
                _tail.Dequeue();
            }

            try
            {
                Write(line);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // Drop this line; the next call tries again.
            }
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            try
            {
                Close();
            }
            catch (IOException)
            {
                // The disk may be full. Losing the buffered lines is acceptable.
            }
        }
    }

    private void Write(string line)
    {
        if (_isDisposed)
        {
            return;
        }

        if (_writer is { BaseStream.Length: > FileBytesMax })
        {
            Close();
            File.Move(FilePath, $"{FilePath}.1", overwrite: true);
        }

        _writer ??= Open();
        _writer.WriteLine(line);
    }

    /// <summary>Closes the file. Even if that throws, the next write reopens it.</summary>
    private void Close()
    {
        var writer = _writer;
        _writer = null;
        writer?.Dispose();
    }

    private StreamWriter Open() =>
        new(OwnerOnly.Open(FilePath, FileMode.Append, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete))
        {
            AutoFlush = true,
        };
}
