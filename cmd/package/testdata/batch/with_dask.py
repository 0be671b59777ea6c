"""A SLURMCluster grows, works for Dask and joblib, and shrinks."""
import os
import subprocess
import time

import joblib
from dask_jobqueue import SLURMCluster
from distributed import Client


def await_jobs(count):
    while len(subprocess.check_output(["squeue", "--noheader"]).splitlines()) != count:
        time.sleep(0.5)


options = {"dashboard_address": None}
with SLURMCluster(cores=1, memory="500MB", nanny=False, interface="eth0", scheduler_options=options) as cluster, Client(cluster) as client:
    cluster.scale(jobs=3)
    client.wait_for_workers(3)
    squares = client.map(lambda x: x * x, range(100))
    print("jobs", len(set(client.run(lambda: os.environ["SLURM_JOB_ID"]).values())), "sum", client.submit(sum, squares).result())
    cluster.scale(jobs=1)
    await_jobs(1)
    with joblib.parallel_config(backend="dask"):
        print("joblib", joblib.Parallel(n_jobs=2)(joblib.delayed(pow)(2, n) for n in range(4)), "sum", sum(client.gather(squares)))
await_jobs(0)
