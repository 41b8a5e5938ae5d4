using System.Text;
using System.Text.Json.Nodes;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Login, logout and the caller's identity: <c>/v1/auth</c>. No route sets or reads cookies.</summary>
internal static class AuthRoutes
{
    public static RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/auth", Access.Open, GetAsync),
        new(Verbs.Post, "/v1/auth/login", Access.Open, LogInAsync),
        new(Verbs.Post, "/v1/auth/logout", Access.User, LogOutAsync),
    ];

    private static async Task GetAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var caller = ClientRequest.Of(http).Caller;
        if (await caller.CheckAsync(new AccessRequirement(Access.User)).ConfigureAwait(false) is Refusal.WrongPassword)
        {
            _ = caller.Refuse(Refusal.WrongPassword); // Only audits the failed login; nothing is thrown.
        }

        var user = caller.User;
        await SendAsync(
            http,
            new() { ["enabled"] = caller.Auth.IsEnabled, ["user"] = user?.Name, ["root"] = user?.IsRoot == true })
            .ConfigureAwait(false);
    }

    private static async Task LogInAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        using var body = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        JsonInput.CheckObject(body.RootElement, "Body", "name", "password");
        var request = ClientRequest.Of(http);
        var token = await request.Login.LogInAsync(Text("name"), Text("password"), isRevocable: true)
            .ConfigureAwait(false)
            ?? throw new ProblemException(
                Problem.AuthDisabled,
                request.Caller.AwaitsAuth ? KvorumMetadata.AuthRequired : "Requests need no credentials.");
        await SendAsync(http, new() { ["token"] = token }).ConfigureAwait(false);

        string Text(string name) =>
            Encoding.UTF8.GetString(JsonInput.BytesOf(JsonInput.Required(body.RootElement, name, "Body"), name));
    }

    private static async Task LogOutAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        http.Response.StatusCode = await ClientRequest.Of(http).Login.LogOutAsync().ConfigureAwait(false)
            ? StatusCodes.Status204NoContent
            : throw new ProblemException(
                Problem.BadHeader,
                "Header 'Authorization': expected a simple token. To revoke a JWT, change the user's password.");
    }

    private static Task SendAsync(HttpContext http, JsonObject content) => JsonResponse.SendAsync(http, content);
}
