name(synod).
version('0.5.0').
title('Ask Synod nodes, follow what changes there, and write').
author('The Synod developers', '').
requires(prolog >= '9.0.4').
