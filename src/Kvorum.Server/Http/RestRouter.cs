using System.Collections.Frozen;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

/// <summary>Finds the routes of a percent-encoded path, without allocating.</summary>
/// <remarks>
/// ASP.NET Core's endpoint routing is not used, because it matches the decoded path. Decoding would lose the "." and
/// ".." segments and the percent escapes that are part of a key.
/// </remarks>
internal sealed class RestRouter
{
    private readonly FrozenDictionary<string, Resource>.AlternateLookup<ReadOnlySpan<char>> _literal;
    private readonly Resource[] _parameterized;

    /// <param name="routes">Literal paths take precedence; templates with parameters are tried in this order.</param>
    public RestRouter(IEnumerable<RestRoute> routes)
    {
        var resources = routes.GroupBy(route => route.Template)
            .ToLookup(rows => rows.Key.Contains('{'), rows => new Resource([.. rows]));
        _parameterized = [.. resources[true]];
        _literal = resources[false].ToFrozenDictionary(resource => resource.Name, StringComparer.Ordinal)
            .GetAlternateLookup<ReadOnlySpan<char>>();
    }

    /// <returns>Null if nothing is served there.</returns>
    public Resource? Match(ReadOnlySpan<char> path)
    {
        if (_literal.TryGetValue(path, out var literal))
        {
            return literal;
        }

        foreach (var resource in _parameterized)
        {
            if (resource.Matches(path))
            {
                return resource;
            }
        }

        return null;
    }

    /// <summary>The routes of one template.</summary>
    public sealed class Resource
    {
        private static readonly Verbs[] Methods = [Verbs.Get, Verbs.Head, Verbs.Put, Verbs.Post, Verbs.Delete];

        private readonly RestRoute[] _routes;
        private readonly RestRoute _otherMethods;
        private readonly string _prefix;

        public Resource(RestRoute[] routes)
        {
            var first = routes[0];
            _routes = routes;
            _prefix = first.Template.Split('{')[0];
            _otherMethods = first with { Handler = first.OtherMethods ?? RefuseMethodAsync };
            Allow = string.Concat(Methods.Where(verb => routes.Any(route => route.Verbs.HasFlag(verb)))
                .Select(verb => $"{verb}, ".ToUpperInvariant())) + "OPTIONS";
        }

        public string Name => _routes[0].Name;

        public string Allow { get; }

        /// <summary>
        /// Returns the route for an HTTP method, or one that rejects the method if it is unsupported.
        /// </summary>
        public RestRoute RouteOf(string method)
        {
            var verb = HttpMethods.IsGet(method) ? Verbs.Get
                : HttpMethods.IsPut(method) ? Verbs.Put
                : HttpMethods.IsPost(method) ? Verbs.Post
                : HttpMethods.IsDelete(method) ? Verbs.Delete
                : HttpMethods.IsHead(method) ? Verbs.Head
                : Verbs.None;
            foreach (var route in _routes)
            {
                if ((route.Verbs & verb) != Verbs.None)
                {
                    return route;
                }
            }

            return _otherMethods;
        }

        public bool Matches(ReadOnlySpan<char> path) => path.StartsWith(_prefix, StringComparison.Ordinal)
            && (_routes[0].Matches?.Invoke(path[_prefix.Length..])
                ?? SegmentsMatch(_routes[0].Template.AsSpan(_prefix.Length), path[_prefix.Length..]));

        private static bool SegmentsMatch(ReadOnlySpan<char> template, ReadOnlySpan<char> path)
        {
            if (template is ['{', '*', ..])
            {
                return true;
            }

            var templateEnd = template.IndexOf('/');
            var pathEnd = path.IndexOf('/');
            var expected = templateEnd < 0 ? template : template[..templateEnd];
            var found = pathEnd < 0 ? path : path[..pathEnd];
            return (expected is ['{', ..] ? !found.IsEmpty : found.SequenceEqual(expected))
                && (templateEnd < 0
                    ? pathEnd < 0
                    : pathEnd >= 0 && SegmentsMatch(template[(templateEnd + 1)..], path[(pathEnd + 1)..]));
        }

        private Task RefuseMethodAsync(HttpContext http, RequestTarget target) => throw new ProblemException(
            Problem.MethodNotAllowed, $"Method: expected one of {Allow}, found {Problem.Quote(http.Request.Method)}.")
        {
            Allow = Allow,
        };
    }
}
