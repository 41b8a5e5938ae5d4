namespace Kvorum.Storage.Tests;

/// <summary>A directory of its own for one test on the real file system.</summary>
internal sealed class TemporaryDirectory : IDisposable
{
    public string Path { get; } = Directory.CreateTempSubdirectory("kvorum-storage-").FullName;

    public string Combine(string name) => System.IO.Path.Combine([Path, .. name.Split('/')]);

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
