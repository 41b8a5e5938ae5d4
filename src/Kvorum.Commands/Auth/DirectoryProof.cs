using System.Security.Cryptography;
using Kvorum.Server;

namespace Kvorum.Commands.Auth;

/// <summary>
/// Proves write access to data directories: for a minute, their nodes accept as root the token whose hash they find
/// there. Disposing removes it.
/// </summary>
internal sealed class DirectoryProof : IDisposable
{
    private const int TokenDigits = 64;

    private readonly string[] _paths;

    public DirectoryProof(IEnumerable<string> dataDirs)
    {
        _paths = [.. dataDirs.Select(dataDir => Path.Combine(dataDir, RecoveryToken.FileName))];
        foreach (var path in _paths)
        {
            NewFile.Write(path, RecoveryToken.DigestOf(Token), NewFile.Public); // The node may have another account.
        }
    }

    public string Token { get; } = RecoveryToken.Prefix + RandomNumberGenerator.GetHexString(TokenDigits);

    public void Dispose() => Array.ForEach(_paths, File.Delete);
}
