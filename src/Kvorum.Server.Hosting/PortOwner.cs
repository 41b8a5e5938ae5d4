using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Hosting;

/// <summary>Checks whether a port is free, and identifies its owner if not.</summary>
internal static class PortOwner
{
    /// <summary>
    /// The maximum number of sockets and file descriptors to examine when looking for the process that owns a port. If
    /// there are more, the error message does not name that process.
    /// </summary>
    private const int LinesMax = 100_000;

    private const int LocalAddressColumn = 1;
    private const int StateColumn = 3;
    private const int InodeColumn = 9;
    private const string ListenState = "0A";

    private static readonly string[] SocketTables = ["/proc/net/tcp", "/proc/net/tcp6"];

    /// <summary>Describes the process that holds a URL's port; null if the port is free or cannot be checked.</summary>
    public static string? DescribeIfBusy(Uri url)
    {
        var address = IPAddress.TryParse(url.Host.Trim('[', ']'), out var parsed) ? parsed : IPAddress.Loopback;
        return BindingError(new IPEndPoint(address, url.Port)) is { SocketErrorCode: SocketError.AddressAlreadyInUse }
            ? Busy(url.Port)
            : null;
    }

    /// <summary>
    /// Binds and releases each port, so that a busy one is reported before the data directory is touched.
    /// </summary>
    /// <exception cref="IOException">The address is in use or does not belong to this machine.</exception>
    internal static void RequireFree(string option, Uri url, IEnumerable<IPEndPoint> endpoints)
    {
        foreach (var endpoint in endpoints.Where(endpoint => endpoint.Port != 0))
        {
            var error = BindingError(endpoint);
            switch (error?.SocketErrorCode)
            {
                case null or SocketError.AddressFamilyNotSupported:
                    break; // The port is free, or the machine has no IPv6, in which case localhost is IPv4 only.
                case SocketError.AddressAlreadyInUse:
                    throw new IOException(
                        $"--{option}: cannot listen on {url}: {Busy(endpoint.Port)}. Stop it or choose another port.",
                        error);
                default:
                    throw new IOException($"--{option}: cannot listen on {url}: {error.Message}.", error);
            }
        }
    }

    /// <summary>
    /// Checks that a Unix socket path can be bound. It deletes a stale socket file, but no other kind of file.
    /// </summary>
    /// <exception cref="IOException">The path is in use, or its directory is missing.</exception>
    internal static void RequireFreeSocketFile(string option, Uri url)
    {
        var path = Path.GetFullPath(SocketUrl.PathOf(url));
        var (socket, address) = SocketUrl.ForDialing(url);
        using (socket)
        {
            try
            {
                if (Path.Exists(path) && IsStale(socket, address, path))
                {
                    File.Delete(path);
                }

                using var probe = SocketUrl.ForDialing(url).Socket;
                probe.Bind(address); // Disposing the probe socket deletes the file again.
            }
            catch (SocketException error)
            {
                var reason = Directory.Exists(Path.GetDirectoryName(path)) ? error.Message : "No such directory";
                throw new IOException($"--{option}: cannot listen on {UserInputText.Quote(path)}: {reason}.", error);
            }
        }
    }

    private static bool IsStale(Socket socket, EndPoint address, string path)
    {
        // The error code that results from opening a Unix socket as a regular file: ERROR_CANT_ACCESS_FILE on Windows,
        // EOPNOTSUPP on macOS, ENXIO on Linux.
        var isSocket = OperatingSystem.IsWindows() ? unchecked((int)0x8007_0780) : OperatingSystem.IsMacOS() ? 102 : 6;
        try
        {
            // Use a blocking connect on Windows, where a non-blocking one never completes immediately.
            socket.Blocking = OperatingSystem.IsWindows();
            socket.Connect(address);
            return false;
        }
        catch (SocketException error) when (error.SocketErrorCode is SocketError.ConnectionRefused)
        {
            try
            {
                File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite).Dispose();
                return false;
            }
            catch (Exception refusal) when (refusal is IOException or UnauthorizedAccessException)
            {
                return refusal.HResult == isSocket;
            }
        }
    }

    private static SocketException? BindingError(IPEndPoint endpoint)
    {
        try
        {
            using var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            if (endpoint.Address.Equals(IPAddress.IPv6Any))
            {
                socket.DualMode = true; // Match the real listener.
            }

            // On Linux, set ReuseAddress so that a former process's connections in TIME_WAIT do not make the port look
            // busy. Windows and macOS ignore those anyway, and there the option would let this socket share the port
            // with a listener.
            if (OperatingSystem.IsLinux())
            {
                socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
            }

            socket.Bind(endpoint); // No Listen: a child process forked now would hold the port until it calls exec.
            return null;
        }
        catch (SocketException error)
        {
            return error;
        }
    }

    private static string Busy(int port) => Find(port) is { } found
        ? $"port {port} is in use by pid {found.ProcessId} ({found.Program})"
        : $"port {port} is in use by another process (its owner could not be found)";

    /// <summary>
    /// Finds the process that listens on a TCP port; null on other systems than Linux, or if it is not visible.
    /// </summary>
    private static (int ProcessId, string Program)? Find(int port)
    {
        if (!OperatingSystem.IsLinux())
        {
            return null;
        }

        try
        {
            var links = SocketTables
                .Where(File.Exists)
                .SelectMany(File.ReadLines)
                .Take(LinesMax)
                .Select(line => ListeningInode(line, port))
                .Where(inode => inode is not null)
                .Select(inode => $"socket:[{inode}]")
                .ToHashSet();
            return links.Count == 0 ? null : FindHolder(links);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static string? ListeningInode(string line, int port)
    {
        var columns = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (columns.Length <= InodeColumn || columns[StateColumn] != ListenState)
        {
            return null;
        }

        var local = columns[LocalAddressColumn];
        var portText = local.AsSpan(local.IndexOf(':') + 1);
        return int.TryParse(portText, NumberStyles.HexNumber, null, out var found) && found == port
            ? columns[InodeColumn]
            : null;
    }

    private static (int ProcessId, string Program)? FindHolder(HashSet<string> links)
    {
        var looked = 0;
        foreach (var process in Directory.EnumerateDirectories("/proc"))
        {
            if (!int.TryParse(Path.GetFileName(process), out var id))
            {
                continue;
            }

            try
            {
                foreach (var descriptor in Directory.EnumerateFiles($"{process}/fd"))
                {
                    looked++;
                    if (looked > LinesMax)
                    {
                        return null;
                    }

                    if (new FileInfo(descriptor).LinkTarget is { } target && links.Contains(target))
                    {
                        return (id, File.ReadAllText($"{process}/comm").Trim());
                    }
                }
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // Skip a process that belongs to another user, or has just exited.
            }
        }

        return null;
    }
}
