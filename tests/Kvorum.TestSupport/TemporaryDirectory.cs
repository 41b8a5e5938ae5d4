namespace Kvorum.TestSupport;

/// <summary>A fresh directory that goes with everything in it.</summary>
public sealed class TemporaryDirectory : IDisposable
{
    private static readonly char Separator = System.IO.Path.DirectorySeparatorChar;

    public string Path { get; } = Directory.CreateTempSubdirectory("kvorum-test-").FullName;

    public string At(string name) => System.IO.Path.Combine(Path, name.Replace('/', Separator));

    public void Dispose()
    {
        if (Directory.Exists(Path))
        {
            Directory.Delete(Path, recursive: true);
        }
    }
}
