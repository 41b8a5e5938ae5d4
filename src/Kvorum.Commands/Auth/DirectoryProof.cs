using System.Security.Cryptography;
using Kvorum.Server.Auth;

namespace Kvorum.Commands.Auth;

/// <summary>
/// Proves that the user can write to nodes' data directories. It generates a random token and writes a file with the
/// token's hash into each directory. For one minute, the nodes that use those directories accept the token as root's.
/// Disposing this object deletes the files.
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
            // Make the file readable by all users, because the node may run as a different user from this command.
            NewFile.Write(path, RecoveryToken.DigestOf(Token), NewFile.Public);
        }
    }

    public string Token { get; } = RecoveryToken.Prefix + RandomNumberGenerator.GetHexString(TokenDigits);

    public void Dispose() => Array.ForEach(_paths, File.Delete);
}
