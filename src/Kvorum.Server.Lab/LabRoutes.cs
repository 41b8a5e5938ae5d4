using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Lab;

/// <summary>
/// The fault injection API, <c>/lab/…</c>. A request can be sent to any node, which then notifies the other nodes. The
/// response lists the nodes that could not be reached under <c>missed</c>; they are updated once they are reachable
/// again.
/// </summary>
/// <param name="members">The client for requests to other nodes.</param>
internal sealed class LabRoutes(FaultLab lab, Origins origins, HttpClient members)
{
    private const string PageOwner = "page";
    private const string OtherOwner = "http";

    private readonly LabAccessCheck _access = new(lab.Options, origins);
    private readonly LabRequests _requests = new(lab, members);

    /// <summary>A node without the lab refuses the same routes, which <c>AbsentRoutes</c> lists.</summary>
    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/lab/status", Access.User, GetStatusAsync),
        new(Verbs.Post, "/lab/faults", Access.Root, PostFaultAsync),
        new(Verbs.Delete, "/lab/faults/{id}", Access.Root, DeleteFaultAsync) { Matches = rest => !rest.IsEmpty },
        new(Verbs.Post, "/lab/partition", Access.Root, PostPartitionAsync),
        new(Verbs.Post, "/lab/heal", Access.Root, PostHealAsync),
        new(Verbs.Post, "/lab/requests", Access.Root, PostRequestAsync),
        new(Verbs.Post, "/lab/nodes", Access.Root, PostAddAsync),
        new(Verbs.Post, "/lab/nodes/{name}/{action}", Access.Root, PostNodeAsync)
        {
            Matches = rest => rest.Count('/') == 1,
        },
        new(Verbs.Post, FaultGossip.Route, Access.Member, PostNewsAsync),
        new(Verbs.Get | Verbs.Post, "/stop", Access.Root, StopAsync),
        new(Verbs.Get | Verbs.Post, "/start", Access.Root, StartAsync),
    ];

    private async Task GetStatusAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        var others = await lab.Gossip.NotifyAllAsync(LabLimits.QueryTimeout).ConfigureAwait(false);
        var nodes = others.Append(lab.Self()).OrderBy(node => node.Name, StringComparer.Ordinal)
            .Select(node => ReportOf(node, http.Request));
        var view = new LabView([.. nodes], [.. lab.Faults.Active.Select(FaultJson.ReportOf)], lab.Owner.IsAvailable);
        await JsonResponse.SendAsync(http, LabJson.ToObject(view)).ConfigureAwait(false);
    }

    private async Task PostFaultAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        await BeginAsync(http, FaultSpec.Read(document.RootElement, lab.Names, OwnerOf(http))).ConfigureAwait(false);
    }

    private async Task PostPartitionAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        var spec = FaultSpec.ReadPartition(document.RootElement, lab.Names, OwnerOf(http));
        await BeginAsync(http, spec).ConfigureAwait(false);
    }

    private async Task DeleteFaultAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        var id = target.Path["/lab/faults/".Length..].ToString();
        if (!lab.Faults.Active.Any(fault => fault.Id == id))
        {
            var active = string.Join(", ", lab.Faults.Active.Select(fault => fault.Id));
            throw new ProblemException(
                Problem.FaultNotFound,
                $"Fault: expected an active one ({(active.Length > 0 ? active : "there are none")}), found "
                + $"{Problem.Quote(id)}.");
        }

        var (ended, others) = await lab.EndAsync(fault => fault.Id == id).ConfigureAwait(false);
        await RespondEndedAsync(http, ended, others).ConfigureAwait(false);
    }

    private async Task PostHealAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        var (ended, others) = await lab.HealAsync().ConfigureAwait(false);
        await RespondEndedAsync(http, ended, others).ConfigureAwait(false);
    }

    /// <summary>Proxies a key request from the dashboard to another node.</summary>
    private Task PostRequestAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        return _requests.ForwardAsync(http);
    }

    /// <summary>
    /// Asks the process that runs the lab's nodes to add a node, with the first unused name of the form n1, n2, and so
    /// on.
    /// </summary>
    private async Task PostAddAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        using var document = await BodyOfAsync(http).ConfigureAwait(false);

        // The spec is parsed only to validate the body and read the requester's name.
        var spec = FaultSpec.ReadOn(lab.Name, FaultKind.Stop, document?.RootElement, OwnerOf(http));
        RequireOwner("add");

        // The owner deletes the directory of the chosen name, so an outdated list could cost a member its data.
        var taken = await lab.ReadNamesAsync(http.RequestAborted).ConfigureAwait(false);
        var name = Enumerable.Range(1, LabLimits.NodesMax).Select(number => $"n{number}")
            .FirstOrDefault(free => !taken.Contains(free))
            ?? throw new ProblemException(
                Problem.FaultRefused,
                $"Nodes: expected fewer than {LabLimits.NodesMax}, found {taken.Count}. Remove one first.");
        lab.Owner.Ask("add", name, spec.Fault.Owner);
        await JsonResponse.SendAsync(http, LabJson.ToObject(new LabAddition(name)), StatusCodes.Status202Accepted)
            .ConfigureAwait(false);
    }

    /// <summary>Performs an action on one node: <c>/lab/nodes/{name}/{action}</c>.</summary>
    private async Task PostNodeAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        var name = target.NameAt(2, "Node");
        var action = target.SegmentAt(3);
        if (!lab.Names.Contains(name))
        {
            throw new ProblemException(
                Problem.MemberNotFound,
                $"Node: expected one of {string.Join(", ", lab.Names)}, found {Problem.Quote(name)}.");
        }

        using var document = await BodyOfAsync(http).ConfigureAwait(false);
        switch (action)
        {
            case "stop":
                await BreakNodeAsync(http, name, FaultKind.Stop, document).ConfigureAwait(false);
                break;
            case "pause":
                await BreakNodeAsync(http, name, FaultKind.Pause, document).ConfigureAwait(false);
                break;
            case "kill":
                await BreakNodeAsync(http, name, FaultKind.Kill, document).ConfigureAwait(false);
                break;
            case "campaign" or "candidate":
                await CampaignAsync(http, name, action == "candidate", target).ConfigureAwait(false);
                break;
            case "start" or "resume" or "restart":
                await RecoverNodeAsync(http, name, action, document).ConfigureAwait(false);
                break;
            default:
                throw new ProblemException(
                    Problem.RouteNotFound,
                    "Action: expected stop, start, pause, resume, kill, restart, campaign or candidate, "
                    + $"found {Problem.Quote(action)}.");
        }
    }

    /// <summary><c>/stop</c>: stops this node's Raft.</summary>
    private async Task StopAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        var spec = FaultSpec.ReadOn(lab.Name, FaultKind.Stop, root: null, OwnerOf(http));
        await MakeAsync(spec).ConfigureAwait(false);
        await RespondOkAsync(http).ConfigureAwait(false);
    }

    /// <summary><c>/start</c>: restarts this node's Raft.</summary>
    private async Task StartAsync(HttpContext http, RequestTarget target)
    {
        Check(http, target);
        await lab.ReleaseAsync(lab.Name, KeepsFromRunning).ConfigureAwait(false);
        await SettleAsync().ConfigureAwait(false);
        await RespondOkAsync(http).ConfigureAwait(false);
    }

    /// <summary>
    /// Merges the fault list that another node has sent into this node's list, and responds with the result.
    /// </summary>
    private async Task PostNewsAsync(HttpContext http, RequestTarget target)
    {
        _access.CheckNode(http);
        QueryOptions.Parse(target.Query, QueryFields.None);
        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        if (lab.Merge(document.RootElement))
        {
            await lab.SettleAsync().ConfigureAwait(false); // Wait, so that the response shows the effect.
        }

        using var body = new ResponseBuffer();
        var state = lab.SerializeState();
        state.CopyTo(body.GetSpan(state.Length));
        body.Advance(state.Length);
        await body.SendAsync(http, StatusCodes.Status200OK, "application/json").ConfigureAwait(false);
    }

    /// <summary>Parses the request's JSON body; null if it has none.</summary>
    private static async Task<JsonDocument?> BodyOfAsync(HttpContext http) =>
        http.Request.ContentType is null && http.Request.ContentLength is null or 0
            ? null
            : await JsonInput.ReadAsync(http).ConfigureAwait(false);

    private static string OwnerOf(HttpContext http) =>
        http.Request.Headers.Origin.Count > 0 ? PageOwner : OtherOwner;

    private void Check(HttpContext http, RequestTarget target)
    {
        _access.CheckUser(http);
        QueryOptions.Parse(target.Query, QueryFields.None);
    }

    private static bool KeepsFromRunning(Fault fault) =>
        fault.Kind == FaultKind.Stop || fault.Kind == FaultKind.FailingDisk;

    private async Task BeginAsync(HttpContext http, FaultSpec spec)
    {
        var (fault, others) = await MakeAsync(spec).ConfigureAwait(false);
        AskOwner(http, fault);
        await RespondAsync(http, FaultJson.ReportOf(fault), others, StatusOf(fault)).ConfigureAwait(false);
    }

    /// <summary>Starts a fault, notifies the other nodes, and waits for it to take effect here.</summary>
    private async Task<(Fault Fault, NodeView[] Others)> MakeAsync(FaultSpec spec)
    {
        if (spec.Fault.Kind.NeedsOwner)
        {
            RequireOwner(spec.Fault.Kind.Name);
        }

        var fault = lab.Faults.Begin(spec.Fault, spec.Duration) ?? throw new ProblemException(
            Problem.FaultRefused,
            $"Faults: at most {LabLimits.FaultsMax} can be active at once. End one, or heal all.");

        // Skip the nodes that are about to be killed or paused. They are notified once they are running again.
        var others = await lab.Gossip
            .NotifyAllAsync(LabLimits.NotifyTimeout, fault.Kind.NeedsOwner ? fault.Nodes : null)
            .ConfigureAwait(false);
        await lab.SettleAsync().ConfigureAwait(false);
        return (fault, others);
    }

    /// <summary>
    /// Asks the process that runs the lab's nodes to kill or pause the fault's target. The request is made only after
    /// the HTTP response has been sent, because the target may be this node.
    /// </summary>
    private void AskOwner(HttpContext http, Fault fault) => http.Response.OnCompleted(() =>
    {
        lab.Owner.Do(fault);
        return Task.CompletedTask;
    });

    private async Task BreakNodeAsync(HttpContext http, string name, FaultKind kind, JsonDocument? document)
    {
        var spec = FaultSpec.ReadOn(name, kind, document?.RootElement, OwnerOf(http));
        var (fault, others) = await MakeAsync(spec).ConfigureAwait(false);
        AskOwner(http, fault);
        await RespondToActionAsync(http, fault.Id, others, StatusOf(fault)).ConfigureAwait(false);
    }

    private async Task RecoverNodeAsync(HttpContext http, string name, string action, JsonDocument? document)
    {
        // The spec is parsed only to validate the body and read the requester's name.
        var spec = FaultSpec.ReadOn(name, FaultKind.Stop, document?.RootElement, OwnerOf(http));
        if (action != "start")
        {
            RequireOwner(action);
            lab.Owner.Ask(action, name, spec.Fault.Owner);
        }

        var others = await lab.ReleaseAsync(name, fault => action switch
        {
            "start" => KeepsFromRunning(fault),
            "resume" => fault.Kind == FaultKind.Pause,
            _ => KeepsFromRunning(fault) || fault.Kind.NeedsOwner,
        }).ConfigureAwait(false);
        await SettleAsync().ConfigureAwait(false);
        var status = action == "start" ? StatusCodes.Status200OK : StatusCodes.Status202Accepted;
        await RespondToActionAsync(http, fault: null, others, status).ConfigureAwait(false);
    }

    private async Task SettleAsync()
    {
        await lab.SettleAsync().ConfigureAwait(false);
        if (lab.Node.Problem is { } problem)
        {
            throw new ProblemException(Problem.FaultRefused, $"{lab.Name} did not start: {problem}");
        }
    }

    private async Task CampaignAsync(HttpContext http, string name, bool skipsPreVote, RequestTarget target)
    {
        if (name != lab.Name)
        {
            await lab.Gossip.ForwardAsync(name, target.Path.ToString()).ConfigureAwait(false);
        }
        else if (!lab.Campaign(skipsPreVote, out var role))
        {
            throw new ProblemException(
                Problem.FaultRefused, $"{name}: expected a node with a running election timer, found {role}.");
        }

        await RespondToActionAsync(http, fault: null, [], StatusCodes.Status200OK).ConfigureAwait(false);
    }

    private void RequireOwner(string action)
    {
        if (!lab.Owner.IsAvailable)
        {
            throw new ProblemException(
                Problem.FaultRefused,
                $"{action}: requires nodes started by 'kvorum up --lab', which owns their processes. 'stop' and "
                + "'start' work on every node with a lab.");
        }
    }

    private static int StatusOf(Fault fault) =>
        fault.Kind.NeedsOwner ? StatusCodes.Status202Accepted : StatusCodes.Status200OK;

    private static Task RespondOkAsync(HttpContext http) =>
        JsonResponse.SendAsync(http, new JsonObject { ["ok"] = true });

    private static Task RespondToActionAsync(HttpContext http, string? fault, NodeView[] others, int status) =>
        RespondAsync(http, new JsonObject { ["ok"] = true, ["fault"] = fault }, others, status);

    private static Task RespondEndedAsync(HttpContext http, IEnumerable<Fault> ended, NodeView[] others) =>
        RespondAsync(
            http, new JsonObject { ["ended"] = new JsonArray([.. ended.Select(fault => fault.Id)]) }, others,
            StatusCodes.Status200OK);

    private static Task RespondAsync(HttpContext http, object result, NodeView[] others, int status)
    {
        var delivery = new LabDelivery([.. others.Where(node => !node.IsUp).Select(node => node.Name)]);
        return JsonResponse.SendAsync(http, LabJson.ToObject(result, delivery), status);
    }

    private LabMember ReportOf(NodeView node, HttpRequest request) => new(
        node.Name, lab.ShownUrlOf(node.Name, request) ?? node.Url, node.Pid, node.IsUp,
        node.IsRunning ? "running" : "stopped",
        Paused: lab.Faults.Active.Any(fault => fault.Kind == FaultKind.Pause && fault.Nodes.Contains(node.Name)));
}
