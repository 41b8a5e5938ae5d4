using System.Security.Cryptography;
using Kvorum.Client;
using Kvorum.Server;

namespace Kvorum.Cli.Auth;

/// <summary>
/// Sets root's password by proving write access to a data directory: for a minute, its node accepts as root the token
/// whose hash it finds there.
/// </summary>
internal static class RootRecovery
{
    private const int TokenDigits = 64;

    public static async Task ResetAsync(
        KvorumClientOptions options, string dataDir, string password, CancellationToken cancel)
    {
        var path = Path.Combine(dataDir, RecoveryToken.FileName);
        var token = RecoveryToken.Prefix + RandomNumberGenerator.GetHexString(TokenDigits);
        var hash = RecoveryToken.DigestOf(token);
        KvorumUnavailableException? unavailable = null;
        foreach (var endpoint in options.Endpoints)
        {
            NewFile.Write(path, hash, NewFile.Public); // The node may run under another account.
            try
            {
                using var client = new KvorumClient(options with { Endpoints = [endpoint], Token = token });
                await client.Auth.ChangePasswordAsync(AuthClient.Root, password, cancel).ConfigureAwait(false);
                return;
            }
            catch (KvorumUnavailableException e)
            {
                unavailable = e;
            }
            catch (KvorumRefusedException e) when (e.IsAccessError)
            {
                // This node has another data directory.
            }
            finally
            {
                File.Delete(path);
            }
        }

        throw unavailable ?? (Exception)new CommandFailedException(
            ExitCode.Failed,
            "No endpoint accepted the recovery token. Pass the client URL of the node that runs in "
            + $"{TypedText.Quote(dataDir)} as --endpoints.");
    }
}
