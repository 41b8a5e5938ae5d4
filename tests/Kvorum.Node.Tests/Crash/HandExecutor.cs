namespace Kvorum.Node.Tests;

/// <summary>Runs the workers of one node on the caller's thread, in the order in which they were attached.</summary>
internal sealed class HandExecutor : IExecutor
{
    private readonly List<Worker> _workers = [];
    private readonly Queue<IThreadPoolWorkItem> _work = [];

    /// <summary>The name of a worker that gets no turn for now.</summary>
    public string? Held { get; set; }

    public IWorker Attach(string name, Action turn, TimeSpan? every = null)
    {
        var worker = new Worker(name, turn, every is not null);
        _workers.Add(worker);
        return worker;
    }

    public void Queue(IThreadPoolWorkItem work) => _work.Enqueue(work);

    /// <summary>Time passed: whoever wakes by itself does.</summary>
    public void WakeTickers()
    {
        foreach (var worker in _workers.Where(worker => worker.Ticks))
        {
            worker.Wake();
        }
    }

    /// <summary>Until nobody has anything to do.</summary>
    public void Run()
    {
        var workers = _workers.Where(worker => worker.Name != Held);
        while (workers.Any(worker => worker.IsWoken) || _work.Count > 0)
        {
            foreach (var worker in workers)
            {
                worker.TurnIfWoken();
            }

            while (_work.TryDequeue(out var work))
            {
                work.Execute();
            }
        }
    }

    private sealed class Worker(string name, Action turn, bool ticks) : IWorker
    {
        private bool _isStopped;

        public string Name => name;

        public bool Ticks { get; } = ticks;

        public bool IsWoken { get; private set; }

        public void Wake() => IsWoken = !_isStopped;

        public void Stop()
        {
            _isStopped = true;
            IsWoken = false;
        }

        public void TurnIfWoken()
        {
            if (IsWoken)
            {
                IsWoken = false;
                turn();
            }
        }
    }
}
