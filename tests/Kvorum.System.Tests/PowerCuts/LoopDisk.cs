using System.Runtime.InteropServices;
using Kvorum.Server.Input;
using Microsoft.Win32.SafeHandles;

namespace Kvorum.SystemTests.PowerCuts;

/// <summary>A file system in an image file, which can lose everything that was not synced.</summary>
internal sealed partial class LoopDisk(string fileSystem) : IAsyncDisposable
{
    /// <summary>EXT4_IOC_SHUTDOWN, which is also XFS_IOC_GOINGDOWN.</summary>
    private const uint Shutdown = 0x8004_587D;
    private const uint WithoutLogFlush = 2;
    private const long ImageBytes = 1 << 30; // The file is sparse.

    private readonly TemporaryDirectory _folder = new();
    private int _boots;

    public string Root => _folder.At("mount");

    private string Image => Path.Combine(RealPath.Of(_folder.Path), $"{_boots}.img");

    public async Task FormatAsync()
    {
        Assert.SkipUnless(
            Environment.IsPrivilegedProcess && File.Exists("/dev/loop-control"), "Needs root and loop devices.");
        var mkfs = Tool.Require($"mkfs.{fileSystem}", "Debian packages e2fsprogs and xfsprogs");
        using (var image = File.Create(Image))
        {
            image.SetLength(ImageBytes);
        }

        Directory.CreateDirectory(Root);
        await RunAsync(mkfs, "-q", Image);
        await MountAsync();
    }

    /// <summary>Stops all writes to the image, and drops those that have not reached it.</summary>
    /// <exception cref="InvalidOperationException">Another file system is at the mount point.</exception>
    public void Cut()
    {
        using var root = OpenOwnRoot();
        Assert.Equal(0, Control(root, Shutdown, WithoutLogFlush));
    }

    /// <summary>
    /// Mounts a copy of what the cut has left. The image itself would not do, because another test's mount namespace
    /// may keep its stopped file system alive.
    /// </summary>
    public async Task RebootAsync()
    {
        var cut = Image;
        _boots++;
        await RunAsync("umount", "--lazy", Root);
        await RunAsync("cp", "--sparse=always", cut, Image);
        File.Delete(cut);
        await MountAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await Tool.TryRunAsync(Tool.Limit, "umount", ["--lazy", Root]); // This also frees the loop device.
        _folder.Dispose();
    }

    private async Task MountAsync()
    {
        await RunAsync("mount", "-t", fileSystem, "-o", fileSystem == "xfs" ? "loop,nouuid" : "loop", Image, Root);
        OpenOwnRoot().Dispose();
    }

    /// <summary>
    /// Opens the mount point, and checks that this very descriptor is on a loop device of this disk's image. Without
    /// the mount, it would be on the machine's own disk.
    /// </summary>
    private SafeFileHandle OpenOwnRoot()
    {
        const int CloseOnExec = 0x8_0000, OfDescriptor = 0x1000, MajorAt = 34, MinorAt = 35, LoopMajor = 7;
        var root = new SafeFileHandle(Open(Root, CloseOnExec), ownsHandle: true);
        Span<uint> status = stackalloc uint[64]; // struct statx
        if (ReadStatus(root, "", OfDescriptor, 0, status) == 0 && status[MajorAt] == LoopMajor
            && File.ReadAllText($"/sys/dev/block/{LoopMajor}:{status[MinorAt]}/loop/backing_file") == $"{Image}\n")
        {
            return root;
        }

        root.Dispose();
        throw new InvalidOperationException($"{Root}: expected the file system of {Image}, found another.");
    }

    private Task<string> RunAsync(string program, params string[] arguments) =>
        Tool.RunAsync(program, _folder.Path, arguments);

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int ReadStatus(SafeFileHandle file, string path, int flags, uint mask, Span<uint> status);

    [LibraryImport("libc", EntryPoint = "ioctl")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Control(SafeFileHandle file, nuint request, in uint flags);
}
