using Kvorum.Client;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Auth;

/// <summary>
/// Resets the root user's password. Instead of logging in, it proves to a node that the caller can write to that node's
/// data directory.
/// </summary>
internal static class RootRecovery
{
    public static async Task ResetAsync(
        KvorumClientOptions options, string dataDir, string password, CancellationToken cancel)
    {
        KvorumUnavailableException? unavailable = null;
        foreach (var endpoint in options.Endpoints)
        {
            using var proof = new DirectoryProof([dataDir]);
            try
            {
                using var client = new KvorumClient(options with { Endpoints = [endpoint], Token = proof.Token });
                await client.Auth.ChangePasswordAsync(AuthClient.Root, password, cancel).ConfigureAwait(false);
                return;
            }
            catch (KvorumUnavailableException e)
            {
                unavailable = e;
            }
            catch (KvorumRefusedException e) when (e.IsAccessError)
            {
                // This node uses a different data directory, so try the next endpoint.
            }
        }

        throw unavailable ?? (Exception)new CommandFailedException(
            ExitCode.Failed,
            "No endpoint accepted the recovery token. Pass the client URL of the node that runs in "
            + $"{UserInputText.Quote(dataDir)} as --endpoints.");
    }
}
