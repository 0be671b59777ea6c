"""IPython Parallel starts its engines as one job."""
import os

import ipyparallel

with ipyparallel.Cluster(engines="slurm", n=2, controller_ip="10.0.0.2", controller_location="10.0.0.2", engine_timeout=100) as client:
    print("engines", *sorted(client[:].apply_sync(os.getenv, "SLURM_PROCID")))
