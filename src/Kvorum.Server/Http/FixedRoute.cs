using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

/// <summary>A route with a literal path, served for GET and HEAD.</summary>
internal readonly record struct FixedRoute(string Path, RequestDelegate Handler);
