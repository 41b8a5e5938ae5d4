using Kvorum.Simulator;

namespace Kvorum.Storage.Tests;

/// <summary>With KVORUM_TEST_DISK=windows, the code under test meets the rules of Windows on every such disk.</summary>
internal sealed partial class CrashDisk
{
    private IDisk? _seen;

    public static bool HasWindowsRules { get; } = Environment.GetEnvironmentVariable("KVORUM_TEST_DISK") is "windows";

    /// <summary>The disk below any such rules.</summary>
    public IDisk Medium => new Direct(this);

    private IDisk Seen => _seen ??= HasWindowsRules ? new WindowsNames(new WindowsRules(Medium)) : Medium;

    IDiskFile IDisk.Open(string path, bool create) => Seen.Open(path, create);

    bool IDisk.Exists(string path) => Seen.Exists(path);

    IReadOnlyList<string> IDisk.List(string directory) => Seen.List(directory);

    void IDisk.Rename(string from, string to) => Seen.Rename(from, to);

    void IDisk.Delete(string path) => Seen.Delete(path);

    partial void CloseFiles() => _seen = null;

    private sealed class Direct(CrashDisk disk) : IDisk
    {
        public IDiskFile Open(string path, bool create) => disk.Open(path, create);

        public bool Exists(string path) => disk.Exists(path);

        public IReadOnlyList<string> List(string directory) => disk.List(directory);

        public void CreateDirectory(string path) => disk.CreateDirectory(path);

        public void Rename(string from, string to) => disk.Rename(from, to);

        public void Delete(string path) => disk.Delete(path);

        public void SyncDirectory(string path) => disk.SyncDirectory(path);

        public IDisposable? TryLock(string path) => disk.TryLock(path);
    }
}
