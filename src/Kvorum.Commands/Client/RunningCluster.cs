using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.AccessControl;
using System.Security.Principal;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Server.Input;
using Kvorum.Storage;

namespace Kvorum.Commands.Client;

/// <summary>
/// The connection details that a running 'up' publishes in its data directory for other commands. They are valid only
/// while 'up' holds its lock, so a stopped or killed cluster's file is ignored.
/// </summary>
/// <param name="Endpoints">Comma-separated client URLs.</param>
internal sealed partial record RunningCluster(int Pid, string Endpoints, string? CaPath)
{
    public const string DataDirDefault = "kvorum-data";

    private const string LockName = "up.lock";
    private const string FileName = "up.json";

    private static readonly TimeSpan StartWait = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long a command waits for 'kvorum up' to acquire its lock file, in case both were started at the same time.
    /// </summary>
    public static TimeSpan LockWait { get; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Finds a 'kvorum up' cluster in ./kvorum-data or the current directory, and waits for it if it is starting.
    /// Returns null if there is none.
    /// </summary>
    /// <param name="otherwise">
    /// The default endpoint. If it accepts connections and no 'kvorum up' is starting, the method returns at once,
    /// instead of waiting briefly in case one is about to start.
    /// </param>
    public static RunningCluster? WaitForNearby(Uri otherwise)
    {
        for (var watch = Stopwatch.StartNew(); ; Thread.Sleep(50))
        {
            var isStarting = IsStarting(DataDirDefault) || IsStarting(".");
            var found = In(DataDirDefault) ?? In(".");
            if (found is not null || watch.Elapsed > (isStarting ? StartWait : LockWait)
                || (!isStarting && Accepts(otherwise)))
            {
                return found;
            }
        }
    }

    public static RunningCluster? In(string dataDir)
    {
        try
        {
            if (!IsLocked(Path.Combine(dataDir, LockName)) || !IsOwn(Path.Combine(dataDir, FileName)))
            {
                return null;
            }

            using var document = JsonDocument.Parse(
                SavedText.ReadBytes(Path.Combine(dataDir, FileName), SavedText.JsonBytesMax));
            var root = document.RootElement;
            return new RunningCluster(
                root.GetProperty("pid").GetInt32(),
                root.GetProperty("endpoints").ToString(),
                root.GetProperty("ca_file").GetString());
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException or FormatException
            or KeyNotFoundException or InvalidOperationException)
        {
            return null; // The cluster is still starting, or belongs to another user.
        }
    }

    /// <summary>Whether a process holds an exclusive lock on the file.</summary>
    public static bool IsLocked(string path)
    {
        try
        {
            // Request write access too, so that a file of another user's cluster causes an access error.
            File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite).Dispose();
            return false;
        }
        catch (IOException e)
        {
            return DiskErrors.IsLocked(e);
        }
    }

    /// <returns>The lock, or null if another 'up' holds it.</returns>
    public static async Task<IDisposable?> TryLockAsync(string dataDir)
    {
        // Retry, because another command briefly holds a shared lock while it checks for a running cluster.
        const int AttemptsMax = 10;
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            try
            {
                var held = File.OpenHandle(
                    Path.Combine(dataDir, LockName), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
                File.Delete(Path.Combine(dataDir, FileName));
                return held;
            }
            catch (IOException e) when (DiskErrors.IsLocked(e))
            {
                await Task.Delay(TimeSpan.FromMilliseconds(20)).ConfigureAwait(false);
            }
        }

        return null;
    }

    public void Publish(string dataDir)
    {
        var json = new JsonObject { ["pid"] = Pid, ["endpoints"] = Endpoints, ["ca_file"] = CaPath };
        try
        {
            NewFile.Write(Path.Combine(dataDir, FileName), OutputFormat.Document(json), NewFile.Private);
        }
        catch (IOException e)
        {
            Console.Error.WriteLine($"kvorum up: warning: commands will need --endpoints: {e.Message}");
        }
    }

    private static bool IsStarting(string dataDir)
    {
        try
        {
            return IsLocked(Path.Combine(dataDir, LockName)) && !File.Exists(Path.Combine(dataDir, FileName));
        }
        catch (UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static bool Accepts(Uri url)
    {
        try
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { SendTimeout = 100 };
            socket.Connect(IPAddress.Parse(url.Host), url.Port);
            return true;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode is not SocketError.ConnectionRefused;
        }
    }

    /// <summary>
    /// Whether the current user owns the file. A file that belongs to another user must be ignored, because commands
    /// send credentials to the URLs that it lists.
    /// </summary>
    private static bool IsOwn(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            // Also accept the Administrators group, which owns the files that an elevated process creates.
            using var identity = WindowsIdentity.GetCurrent();
            var security = new FileInfo(path).GetAccessControl(AccessControlSections.Owner);
            return security.GetOwner(typeof(SecurityIdentifier)) is SecurityIdentifier owner
                && (owner == identity.User || owner.IsWellKnown(WellKnownSidType.BuiltinAdministratorsSid));
        }

        if (!OperatingSystem.IsLinux())
        {
            return !Environment.IsPrivilegedProcess
                && File.GetUnixFileMode(path) == (UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }

        const int CurrentDirectory = -100, NoFollow = 0x100, WantsOwner = 0x8, OwnerAt = 5;

        // A buffer for struct statx, whose layout is the same on every architecture.
        Span<uint> status = stackalloc uint[64];
        return ReadStatus(CurrentDirectory, path, NoFollow, WantsOwner, status) == 0 && status[OwnerAt] == UserId();
    }

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ReadStatus(int directory, string path, int flags, uint mask, Span<uint> status);

    [LibraryImport("libc", EntryPoint = "geteuid")]
    private static partial uint UserId();
}
