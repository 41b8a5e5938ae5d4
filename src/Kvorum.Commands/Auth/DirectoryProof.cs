using System.Security.Cryptography;
using Kvorum.Server;

namespace Kvorum.Commands.Auth;

/// <summary>
/// Proves write access to data directories by writing a token's hash into them. For a minute, their nodes accept that
/// token as root. Disposing deletes the files.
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
            NewFile.Write(path, RecoveryToken.DigestOf(Token), NewFile.Public); // The node may run as another user.
        }
    }

    public string Token { get; } = RecoveryToken.Prefix + RandomNumberGenerator.GetHexString(TokenDigits);

    public void Dispose() => Array.ForEach(_paths, File.Delete);
}
