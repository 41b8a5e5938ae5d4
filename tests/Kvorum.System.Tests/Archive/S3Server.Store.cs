using Amazon.Runtime;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Buckets;

namespace Kvorum.SystemTests.Archive;

/// <summary>The part that needs internal types, and that other test projects therefore do not link.</summary>
public sealed partial class S3Server
{
    internal static S3Store Open(string url, string secret = Secret) =>
        new(BucketUrl.Parse(url), new BasicAWSCredentials(KeyId, secret)) { PageSize = 3 };
}
