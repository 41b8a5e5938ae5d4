using Kvorum.Server.Auth;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

internal delegate Task RestHandler(HttpContext http, RequestTarget target);

/// <summary>HTTP methods, in the order of the <c>Allow</c> header.</summary>
[Flags]
internal enum Verbs
{
    None = 0,
    Get = 1,
    Head = 2,
    Put = 4,
    Post = 8,
    Delete = 16,
    Read = Get | Head,
}

/// <summary>
/// One entry of the REST route table. If several routes share a path template, the first route decides which paths
/// match, and its access rule applies to HTTP methods that none of the routes supports.
/// </summary>
/// <param name="Template">
/// The path template. <c>{name}</c> matches one non-empty segment. A final <c>{*name}</c> matches the rest of the path,
/// which may be empty.
/// </param>
internal sealed record RestRoute(Verbs Verbs, string Template, Access Access, RestHandler Handler)
{
    /// <summary>
    /// The route's path as it appears in the OpenAPI document, in tracing spans and in the audit log.
    /// </summary>
    public string Name { get; } = Template.Replace("{*", "{", StringComparison.Ordinal);

    /// <summary>
    /// A custom matcher to use instead of the template. It receives the rest of the path, starting where the template's
    /// first parameter would be.
    /// </summary>
    public Func<ReadOnlySpan<char>, bool>? Matches { get; init; }

    /// <summary>Replaces <see cref="Access"/> for a request that prefers HTML.</summary>
    public Access? HtmlAccess { get; init; }

    /// <summary>Handles unsupported methods, instead of the default 405 response.</summary>
    public RestHandler? OtherMethods { get; init; }
}
