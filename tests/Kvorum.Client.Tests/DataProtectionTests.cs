using System.Net;
using System.Security.Claims;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class DataProtectionTests(ClusterFixture nodes)
{
    [Fact]
    public async Task A_cookie_made_by_one_instance_is_read_by_another_with_the_same_key_ring()
    {
        await using var nested = await StartAsync("ключи/other");
        await using var one = await StartAsync("ключи");
        await using var two = await StartAsync("ключи");
        using var browser = new HttpClient(new SocketsHttpHandler { UseProxy = false, CookieContainer = new() });

        await browser.GetStringAsync(Url(one, "/login"));
        Assert.Equal("signed-in", await browser.GetStringAsync(Url(two, "/user")));
        Assert.Equal("anonymous", await browser.GetStringAsync(Url(nested, "/user")));

        await browser.GetStringAsync(Url(nested, "/login"));
        Assert.Equal("anonymous", await browser.GetStringAsync(Url(two, "/user")));
    }

    [Fact]
    public async Task Keys_can_be_revoked_and_deleted_and_a_foreign_value_is_named()
    {
        await using var one = Services("revoked");
        var secret = one.GetDataProtector("test").Protect("secret");
        var keys = (XmlKeyManager)one.GetRequiredService<IKeyManager>();
        var revoked = Assert.Single(keys.GetAllKeys()).KeyId;
        keys.RevokeKey(revoked);

        await using var two = Services("revoked");
        var refused = Assert.Throws<CryptographicException>(() => two.GetDataProtector("test").Unprotect(secret));
        Assert.Contains("revoked", refused.Message, StringComparison.Ordinal);
        Assert.True(keys.DeleteKeys(key => key.IsRevoked));
        Assert.DoesNotContain(keys.GetAllKeys(), key => key.KeyId == revoked);

        await nodes.Client.PutAsync("revoked/note", "hello");
        var unreadable = Assert.Throws<InvalidDataException>(keys.GetAllKeys);
        Assert.Contains("revoked/note", unreadable.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Wrong_options_fail_the_start_and_are_named()
    {
        var wrong = nodes.Client.Options with { Timeout = TimeSpan.Zero };
        var builder = Builder();
        builder.Services.AddKvorumClient(_ => wrong).AddDataProtection().PersistKeysToKvorum();
        await using var app = builder.Build();

        Assert.Equal("Timeout", (await Assert.ThrowsAnyAsync<ArgumentException>(() => app.StartAsync())).ParamName);
        Assert.Throws<ArgumentException>("name", () => Services(" "));
    }

    private static Uri Url(WebApplication app, string path) => new(app.Urls.Single() + path);

    private static WebApplicationBuilder Builder()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        return builder;
    }

    private ServiceProvider Services(string name) =>
        new ServiceCollection().AddDataProtection().PersistKeysToKvorum(nodes.Client, name).Services
            .BuildServiceProvider();

    private async Task<WebApplication> StartAsync(string name)
    {
        var builder = Builder();
        builder.Services.AddKvorumClient(nodes.Client.Options);
        builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToKvorum(name);
        builder.Services.AddAuthentication().AddCookie();
        var app = builder.Build();
        var user = new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Name, "signed-in")], "test"));
        app.Map("/login", (RequestDelegate)(http => http.SignInAsync(user)));
        app.Map("/user", (RequestDelegate)(http => http.Response.WriteAsync(http.User.Identity?.Name ?? "anonymous")));
        await app.StartAsync();
        return app;
    }
}
