using System.Diagnostics;
using System.Runtime.CompilerServices;
using Amazon.Runtime;
using Amazon.Runtime.Credentials;

namespace Kvorum.Server.Buckets;

/// <summary>
/// The SDK's default chain of credentials, with the system's shell for a profile's credential_process. The SDK starts
/// the shell by its bare name, for which .NET prefers a file in the current directory, and has no setting for it.
/// </summary>
/// <remarks>The SDK caches the chain's result, and looks again when the credentials file changes.</remarks>
internal sealed class DefaultCredentials : AWSCredentials
{
    public override ImmutableCredentials GetCredentials() =>
        WithSystemShell(DefaultAWSCredentialsIdentityResolver.GetCredentials()).GetCredentials();

    public override async Task<ImmutableCredentials> GetCredentialsAsync()
    {
        var found = await DefaultAWSCredentialsIdentityResolver.GetCredentialsAsync().ConfigureAwait(false);
        return await WithSystemShell(found).GetCredentialsAsync().ConfigureAwait(false);
    }

    private static AWSCredentials WithSystemShell(AWSCredentials found)
    {
        var source = found;
        while (source is AssumeRoleAWSCredentials role)
        {
            source = role.SourceCredentials;
        }

        if (source is ProcessAWSCredentials process)
        {
            StartInfoOf(process).FileName = SystemShell.FullPath;
        }

        return found;
    }

    /// <summary>If a later SDK lacks this field, the lookup fails before any process starts.</summary>
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_processStartInfo")]
    private static extern ref ProcessStartInfo StartInfoOf(ProcessAWSCredentials credentials);
}
