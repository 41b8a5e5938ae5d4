using System.Security.Cryptography;
using System.Text;

namespace Kvorum.Server.Auth;

/// <summary>
/// Emergency access: a token whose digest is written into a node's data directory grants root on that node for one
/// minute.
/// </summary>
internal static class RecoveryToken
{
    public const string Prefix = "recovery.";
    public const string FileName = "recovery-token";

    public static string DigestOf(string token) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(token)));

    public static bool IsValid(string token, string dataPath, TimeProvider time)
    {
        try
        {
            return token.StartsWith(Prefix, StringComparison.Ordinal)
                && new FileInfo(Path.Combine(dataPath, FileName)) is { Exists: true, Length: > 0 and < 256 } file
                && (time.GetUtcNow() - file.LastWriteTimeUtc).Duration() < TimeSpan.FromMinutes(1)
                && File.ReadAllText(file.FullName).Trim() == DigestOf(token);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
