using System.Net;
using Kvorum.Commands.Kubernetes;

namespace Kvorum.Commands.Tests;

public sealed class KubernetesApiTests
{
    [Theory]
    [InlineData("the server rejected our request due to an error in our request", "has changed since it was read.")]
    [InlineData("StatefulSet.apps \"k\" is invalid", "PATCH /k returned 422: StatefulSet.apps \"k\" is invalid")]
    public void A_lost_race_is_told_from_an_invalid_patch(string message, string expected) => Assert.EndsWith(
        expected, KubernetesApi.Failure(HttpMethod.Patch, "/k", HttpStatusCode.UnprocessableEntity, message).Message,
        StringComparison.Ordinal);
}
