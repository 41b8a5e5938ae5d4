using System.Security.Cryptography;
using Kvorum.Server;

namespace Kvorum.Commands.Auth;

/// <summary>
/// Proves write access to data directories by writing a file with a random token's hash into each. For a minute, the
/// nodes in those directories authenticate that token as root. Disposing deletes the files.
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
            // Make the file readable for all, because the node may run as another user.
            NewFile.Write(path, RecoveryToken.DigestOf(Token), NewFile.Public);
        }
    }

    public string Token { get; } = RecoveryToken.Prefix + RandomNumberGenerator.GetHexString(TokenDigits);

    public void Dispose() => Array.ForEach(_paths, File.Delete);
}
