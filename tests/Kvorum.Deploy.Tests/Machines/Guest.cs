using System.Runtime.InteropServices;

namespace Kvorum.Deploy.Tests.Machines;

[CollectionDefinition(nameof(Guest))]
public sealed class GuestUsers : ICollectionFixture<Guest>, ICollectionFixture<ContainerImage>;

/// <summary>The disk and the kernel from which every machine boots, made by the first test that needs them.</summary>
public sealed class Guest : IDisposable
{
    private static readonly TimeSpan BuildLimit = TimeSpan.FromMinutes(20);

    private readonly TemporaryDirectory _own = new();
    private string? _folder = Environment.GetEnvironmentVariable("KVORUM_TEST_GUEST");

    /// <summary>The folder of guest.sh. Skips the test where no machine can run.</summary>
    internal async Task<string> MakeAsync()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Only root may make networks and mounts.");
        Assert.SkipUnless(RuntimeInformation.OSArchitecture == Architecture.X64, "The machines run x86-64 programs.");
        foreach (var (program, package) in new[]
        {
            ("qemu-system-x86_64", "qemu-system-x86"), ("qemu-img", "qemu-utils"), ("mmdebstrap", "mmdebstrap"),
            ("ssh", "openssh-client"), ("mkfs.ext4", "e2fsprogs"), ("curl", "curl"),
        })
        {
            Tool.Require(program, $"Debian package {package}");
        }

        if (_folder is null)
        {
            var script = Path.Combine(Site.Scripts, "guest.sh");
            var (code, output) = await Tool.TryRunAsync(BuildLimit, script, [_own.Path]);
            Assert.True(code == 0, output);
            _folder = _own.Path;
        }

        return _folder;
    }

    public void Dispose() => _own.Dispose();
}
