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
/// One row of the route table. Rows may share a template. The first of them then decides which paths match, and which
/// access rule applies to unsupported methods.
/// </summary>
/// <param name="Template">
/// <c>{name}</c> matches one non-empty segment, and a final <c>{*name}</c> the rest of the path, even if it is empty.
/// </param>
internal sealed record RestRoute(Verbs Verbs, string Template, Access Access, RestHandler Handler)
{
    /// <summary>The path in the OpenAPI document, in spans and in the audit log.</summary>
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
