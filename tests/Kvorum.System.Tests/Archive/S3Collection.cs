namespace Kvorum.SystemTests.Archive;

[CollectionDefinition(S3Server.Collection)]
public sealed class S3Collection : ICollectionFixture<S3Server>;
