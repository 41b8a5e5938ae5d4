using System.Runtime.InteropServices;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Load;

/// <summary>
/// Limits the number of connections, so that they leave enough file descriptors for the rest of the process.
/// Thread-safe.
/// </summary>
/// <remarks>
/// The descriptors that the rest of the process uses are counted at run time, because there may be as few as 20, or any
/// number in an application that embeds the node. They are counted by testing each descriptor number. Unlike listing
/// /proc, that needs no free descriptor and also works on macOS.
/// </remarks>
/// <param name="limit">Returns the current open-file limit; null if there is none.</param>
/// <param name="engineFiles">
/// The number of descriptors to set aside for the engine's files, which it opens on demand, possibly all at once.
/// </param>
internal sealed class DescriptorBudget(Func<int?> limit, Func<int, bool> isOpen, int engineFiles)
{
    /// <summary>
    /// The number of descriptors kept free for files that are opened between two counts of the descriptors in use. Peer
    /// connections may use half of them.
    /// </summary>
    public const int SpareMax = 32;

    /// <summary>
    /// The search for open descriptors stops after this many consecutive unused numbers. The system gives each new
    /// descriptor the lowest free number, so higher ones are unlikely to be open.
    /// </summary>
    private const int GapMax = 256;

    private readonly Lock _lock = new();

    /// <summary>
    /// Accepted connections, keyed by descriptor number. Closed ones are removed when the open descriptors are next
    /// counted.
    /// </summary>
    private readonly Dictionary<int, (SafeHandle Socket, bool IsPeer)> _accepted = [];

    private int _limit;
    private int _others;
    private int _highest;

    /// <summary>The open-file limit at the last measurement.</summary>
    public int Limit => Volatile.Read(ref _limit);

    /// <summary>
    /// Whether so few descriptors are free that the node's own files could use them up within a second.
    /// </summary>
    public bool IsTight
    {
        get
        {
            lock (_lock)
            {
                return Free < 8 * Spare;
            }
        }
    }

    /// <summary>The cause of a refusal, for the log and for 'kvorum doctor'.</summary>
    public string Shortage => $"the limit of {Limit} open files (ulimit -n) left no room for more connections";

    private int Spare => Math.Min(SpareMax, _limit / 8);

    private int Free => _limit - _others - engineFiles - _accepted.Count;

    /// <summary>Creates the budget for a node, based on this process's real descriptors.</summary>
    public static DescriptorBudget Of(ServerOptions options)
    {
        var engine = Path.Combine(options.DataPath, "engine");
        var files = Directory.Exists(engine) ? Directory.EnumerateFiles(engine) : [];
        return new(
            () => FileDescriptors.Limit, FileDescriptors.IsOpen, files.Take(FileDescriptors.EngineShare).Count());
    }

    /// <returns>The number of client connections that fit, including the open ones.</returns>
    public int Measure()
    {
        lock (_lock)
        {
            Count();

            // Subtract at most as many peer connections as a cluster can have members. Any further ones are transient
            // or come from non-members, and must not reduce the number of client connections.
            var peers = Math.Min(_accepted.Values.Count(connection => connection.IsPeer), ServerLimits.MembersMax);
            return Math.Max(0, Free + _accepted.Count - peers - Spare);
        }
    }

    /// <summary>
    /// Registers a connection that was just accepted. Returns false if too few file descriptors are free, in which case
    /// the caller must close it at once.
    /// </summary>
    public bool TryAdmit(SafeHandle socket, bool isPeer)
    {
        lock (_lock)
        {
            if (_limit < int.MaxValue)
            {
                var number = (int)socket.DangerousGetHandle();
                _accepted[number] = (socket, isPeer);
                _highest = Math.Max(_highest, number);
            }

            if (Free <= Spare)
            {
                Count();
            }

            return Free >= (isPeer ? Spare / 2 : Spare);
        }
    }

    private void Count()
    {
        var before = _highest;
        _limit = limit() ?? int.MaxValue;
        _others = 0;
        _highest = 0;
        for (var number = 0; _limit < int.MaxValue && number <= Math.Max(before, _highest) + GapMax; number++)
        {
            if (_accepted.TryGetValue(number, out var connection) && !connection.Socket.IsClosed)
            {
                _highest = number;
                continue;
            }

            _accepted.Remove(number);
            if (isOpen(number))
            {
                _others++;
                _highest = number;
            }
        }
    }
}
