using System.Text;
using Kvorum.Client;
using Kvorum.Server.Hosting;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Implements --root-password-file, with which a node enables authentication before it serves any client.
/// </summary>
internal static class RootPassword
{
    /// <summary>The longest password that bcrypt supports.</summary>
    private const int BytesMax = 72;

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <exception cref="FormatException">The password is too long.</exception>
    public static string Read(string path)
    {
        var text = PasswordFile.Read("--root-password-file", path);
        return Encoding.UTF8.GetByteCount(text) <= BytesMax
            ? text
            : throw new FormatException($"a file with a password of at most {BytesMax} bytes");
    }

    /// <summary>Enables authentication, retrying until it succeeds or is cancelled.</summary>
    public static async Task EnableAsync(KvorumServer server, string password, ILogger log, CancellationToken cancel)
    {
        using var client = new KvorumClient(InProcessListener.ClientOptions(server.InProcess.ConnectAsync));
        var refusals = 0;
        while (!cancel.IsCancellationRequested)
        {
            try
            {
                await EnableOnceAsync(client.Auth, password, log, cancel).ConfigureAwait(false);
                return;
            }
            catch (KvorumRefusedException e)
            {
                // Log once, at the second refusal. The first refusal may only mean that another member is enabling
                // authentication at the same time.
                refusals++;
                if (refusals == 2)
                {
                    log.AuthNotEnabled(e.Message);
                }
            }
            catch (Exception e) when (e is KvorumClientException or OperationCanceledException)
            {
                // Retry without logging, because the node already logs a missing quorum.
            }

            await Task.Delay(RetryPause, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task EnableOnceAsync(AuthClient auth, string password, ILogger log, CancellationToken cancel)
    {
        if ((await auth.GetStatusAsync(cancel).ConfigureAwait(false)).IsEnabled)
        {
            return;
        }

        if (!(await auth.ListUsersAsync(cancel).ConfigureAwait(false)).Contains(AuthClient.Root))
        {
            await auth.AddUserAsync(AuthClient.Root, password, cancel).ConfigureAwait(false);
        }

        await auth.EnableAsync(cancel).ConfigureAwait(false);
        log.AuthEnabled();
    }
}
