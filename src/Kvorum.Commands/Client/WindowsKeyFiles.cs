using Kvorum.Protocol.Tls;

namespace Kvorum.Commands.Client;

/// <summary>The files that Windows writes into the user's profile for each TLS key that is loaded.</summary>
internal static class WindowsKeyFiles
{
    /// <summary>
    /// Deletes the files when this process exits. The libraries do not register this themselves, because an
    /// application's own exit handlers may still open connections.
    /// </summary>
    public static void DeleteAtExit()
    {
        if (OperatingSystem.IsWindows())
        {
            AppDomain.CurrentDomain.ProcessExit += (_, _) => KeyPair.DeleteKeyFiles();
        }
    }
}
