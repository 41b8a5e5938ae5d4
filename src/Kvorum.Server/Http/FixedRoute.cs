using Microsoft.AspNetCore.Http;

namespace Kvorum.Server;

/// <summary>A path without variables, answered for GET and HEAD.</summary>
internal readonly record struct FixedRoute(string Path, RequestDelegate Answer);
