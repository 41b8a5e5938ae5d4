using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Security.Authentication;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.CredentialManagement.Internal;
using Amazon.S3;
using Amazon.SecurityToken;
using Amazon.SSO;
using Amazon.SSOOIDC;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Input;

namespace Kvorum.Server.Buckets;

/// <summary>Finds a bucket's endpoint, region and credentials, as the AWS command line does.</summary>
/// <param name="given">
/// The credentials; null for the SDK's default chain of variables, web identity, profiles and roles.
/// </param>
internal sealed class AwsAccess(BucketUrl url, AWSCredentials? given) : IDisposable
{
    private const DynamicallyAccessedMemberTypes Constructors = DynamicallyAccessedMemberTypes.PublicConstructors;

    private readonly Lock _lock = new();
    private readonly AWSCredentials _credentials = given ?? new DefaultCredentials();
    private AmazonS3Client? _client;

    /// <summary>
    /// Returns the S3 client, after checking that credentials are available. The credential lookup may block, and
    /// cannot be cancelled.
    /// </summary>
    /// <exception cref="IOException">There are no usable credentials, or no region.</exception>
    public async Task<AmazonS3Client> ClientAsync()
    {
        if (_credentials is DefaultCredentials && Volatile.Read(ref _client) is null)
        {
            UseBundleOfProfile();
        }

        await RequireCredentialsAsync().ConfigureAwait(false);
        lock (_lock)
        {
            return _client ??= new AmazonS3Client(_credentials, Configure());
        }
    }

    /// <summary>
    /// Describes a failure by its exception type and error code. The messages of the SDK's exceptions are not used,
    /// because they are unstable and may quote secrets.
    /// </summary>
    public static string Describe(Exception failure, string bucket) => failure switch
    {
        AmazonServiceException { ErrorCode: "NoSuchBucket" } => $"the bucket {bucket} {ArchiveFindings.NoBucket}",
        AmazonServiceException { ErrorCode: "RequestTimeTooSkewed" } =>
            "the clocks of this machine and the server differ too much (RequestTimeTooSkewed)",
        AmazonServiceException { StatusCode: HttpStatusCode.Moved }
            or AmazonServiceException { ErrorCode: "AuthorizationHeaderMalformed" or "InvalidRegion" } =>
            $"the bucket {bucket} is in another region; add ?region=NAME",
        AmazonServiceException { ErrorCode: "QuotaExceeded" or "XMinioStorageFull" or "XMinioAdminBucketQuotaExceeded" }
            e => $"the bucket is full ({e.ErrorCode})",
        AmazonServiceException e when e.StatusCode is HttpStatusCode.Forbidden or HttpStatusCode.Unauthorized
            || e.ErrorCode is "ExpiredToken" or "InvalidToken" =>
            $"the server refused the {ArchiveFindings.NoAccess} ({CodeOf(e)})",
        AmazonServiceException { StatusCode: > 0 } e =>
            $"the server responded with status {(int)e.StatusCode} ({CodeOf(e)})",
        HttpRequestException { InnerException: AuthenticationException e } =>
            $"{ArchiveFindings.NoTls}, usually because the server's certificate is not trusted; AWS_CA_BUNDLE names a "
            + "private authority, as does a profile's ca_bundle if that file exists "
            + $"({UserInputText.Excerpt(e.GetBaseException().Message.TrimEnd('.'), 200)})",
        HttpRequestException or IOException =>
            UserInputText.Excerpt(failure.GetBaseException().Message.TrimEnd('.'), 300),
        _ => $"the request failed ({failure.GetType().Name})",
    };

    public void Dispose()
    {
        lock (_lock)
        {
            _client?.Dispose();
        }
    }

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name) is [_, ..] text ? text : null;

    /// <summary>
    /// Copies the AWS profile's ca_bundle setting into the AWS_CA_BUNDLE variable. The SDK ignores that setting and
    /// reads only the variable, which also applies to its token service clients.
    /// </summary>
    private static void UseBundleOfProfile()
    {
        const string Bundle = "AWS_CA_BUNDLE";

        // Ignore the profile's CA bundle if the file does not exist. A profile that is mounted into a container may
        // refer to a file on the host, which the container does not need.
        if (Variable(Bundle) is null && BundleOfProfile() is [_, ..] path && File.Exists(path))
        {
            Environment.SetEnvironmentVariable(Bundle, Path.GetFullPath(path));
        }
    }

    private static string? BundleOfProfile()
    {
        try
        {
            var name = Variable("AWS_PROFILE") ?? "default";
            return new CredentialProfileStoreChain().TryGetProfile(name, out var profile)
                ? CredentialProfileUtils.GetProperty(profile, "ca_bundle")
                : null;
        }
        catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            // Ignore an unreadable profile here. If the credentials are to come from it, their lookup reports the
            // error.
            return null;
        }
    }

    private static string CodeOf(AmazonServiceException e) =>
        UserInputText.Excerpt(e.ErrorCode ?? $"{(int)e.StatusCode}");

    private static string DescribeLookup(Exception failure)
    {
        for (var cause = failure; cause is not null; cause = cause.InnerException)
        {
            var text = cause switch
            {
                ProfileNotFoundException =>
                    $"the profile {UserInputText.Quote(Variable("AWS_PROFILE") ?? "")} of AWS_PROFILE does not exist",
                ProcessAWSCredentialException => "the profile's credential_process failed",
                FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException =>
                    "the token file cannot be read",
                AmazonServiceException { StatusCode: > 0 } e => $"the token service refused them ({CodeOf(e)})",
                HttpRequestException => "the token service cannot be reached",
                _ => null,
            };
            if (text is not null)
            {
                return text;
            }
        }

        return "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or log in again";
    }

    // The SDK creates the token service clients by reflection, so Native AOT must not trim their constructors.
    [DynamicDependency(Constructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(Constructors, typeof(AmazonSecurityTokenServiceConfig))]
    [DynamicDependency(Constructors, typeof(AmazonSSOClient))]
    [DynamicDependency(Constructors, typeof(AmazonSSOConfig))]
    [DynamicDependency(Constructors, typeof(AmazonSSOOIDCClient))]
    [DynamicDependency(Constructors, typeof(AmazonSSOOIDCConfig))]
    private async Task RequireCredentialsAsync()
    {
        // Make the token file's path absolute. The SDK would silently ignore a relative path and try other credentials.
        const string TokenFile = AssumeRoleWithWebIdentityCredentials.WebIdentityTokenFileEnvVariable;
        if (Variable(TokenFile) is { } path && !Path.IsPathRooted(path))
        {
            Environment.SetEnvironmentVariable(TokenFile, Path.GetFullPath(path));
        }

        try
        {
            await _credentials.GetCredentialsAsync().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            throw new IOException($"found no usable {ArchiveFindings.NoAccess}; {DescribeLookup(e)}");
        }
    }

    private AmazonS3Config Configure()
    {
        // Use the SDK's checksums only where required: many servers reject them, and archive files have their own.
        var config = new AmazonS3Config
        {
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
            MaxErrorRetry = 2,
        };

        // Read the region variables here, because the SDK would prefer the profile to AWS_DEFAULT_REGION.
        var region = url.Region ?? Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION");

        // The SDK initializes ServiceURL from AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3 or the profile.
        if ((url.Endpoint ?? config.ServiceURL) is { } endpoint)
        {
            config.ServiceURL = endpoint;
            config.ForcePathStyle = true;
            config.AuthenticationRegion = region
                ?? FallbackRegionFactory.GetRegionEndpoint(includeInstanceMetadata: false)?.SystemName ?? "us-east-1";
        }
        else
        {
            config.RegionEndpoint = region is not null ? RegionEndpoint.GetBySystemName(region)
                : FallbackRegionFactory.GetRegionEndpoint()
                    ?? throw new IOException("no region is known; add ?region=NAME or set AWS_REGION");
        }

        return config;
    }
}
