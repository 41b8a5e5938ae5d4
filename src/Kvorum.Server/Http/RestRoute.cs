using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Rest;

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
/// One row of the route table. Rows may share a template; the first of them decides which paths match, and who is told
/// that a method is not allowed.
/// </summary>
/// <param name="Template">
/// <c>{name}</c> matches one non-empty segment, and a final <c>{*name}</c> the rest of the path, even if it is empty.
/// </param>
internal sealed record RestRoute(Verbs Verbs, string Template, Access Access, RestHandler Handler)
{
    /// <summary>The path in the OpenAPI document, in spans and in the audit log.</summary>
    public string Name { get; } = Template.Replace("{*", "{", StringComparison.Ordinal);

    /// <summary>Replaces the template's test of the path, from its first parameter on.</summary>
    public Func<ReadOnlySpan<char>, bool>? Matches { get; init; }

    /// <summary>Replaces <see cref="Access"/> for a request that prefers HTML.</summary>
    public Access? HtmlAccess { get; init; }

    /// <summary>Replaces the 405 response to a method without a row.</summary>
    public RestHandler? OtherMethods { get; init; }
}
